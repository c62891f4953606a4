package main

import (
	"go/types"
	"slices"
	"strings"
)

// libraries are the packages outside of the module that checked code may import. A value lists the names that it may use,
// separated by spaces, and includes the methods of these types; an empty value allows all names.
var libraries = map[string]string{
	"bufio":           "",
	"bytes":           "",
	"cmp":             "",
	"container/heap":  "",
	"container/list":  "",
	"context":         "Background CancelCauseFunc CancelFunc Canceled Cause Context WithCancel WithCancelCause WithValue WithoutCancel",
	"crypto/sha256":   "",
	"encoding/hex":    "",
	"encoding/base64": "",
	"encoding/json":   "",
	"errors":          "",
	"fmt":             "Append Appendf Appendln Errorf Fprint Fprintf Fprintln Sprint Sprintf Sprintln Stringer",
	"hash/crc32":      "",
	"hash/fnv":        "",
	"io":              "",
	"iter":            "",
	"maps":            "Clone Collect Copy Equal Insert", // the others show the order of a map
	"math":            "",
	"math/big":        "",
	"math/bits":       "",
	"math/rand/v2":    "ChaCha8 New NewChaCha8 NewPCG PCG Rand Source",
	"reflect":         "Bool Int Int8 Int16 Int32 Int64 Interface Map Pointer Slice Struct Type TypeFor TypeOf Uint Uint8 Uint16 Uint32 Uint64 Value ValueOf", // do not use MapKeys and MapRange of a Value
	"runtime/debug":   "Stack",                                                                                                                                // only for people to read, after a panic
	"slices":          "",
	"sort":            "",
	"strconv":         "",
	"strings":         "",
	"sync/atomic":     "",
	"time":            "Duration Hour Microsecond Millisecond Minute Nanosecond ParseDuration Second",
	"unicode":         "",
	"unicode/utf8":    "",
}

// allowed reports whether checked code may use a name that a library declares.
func allowed(obj types.Object) bool {
	names, listed := libraries[obj.Pkg().Path()]
	name, _, _ := strings.Cut(nameOf(obj), ".")
	return !listed || names == "" || slices.Contains(strings.Fields(names), name)
}

// nameOf returns the name of a package-level object or, as Type.Method, of a method.
func nameOf(obj types.Object) string {
	f, ok := obj.(*types.Func)
	if !ok || f.Signature().Recv() == nil {
		return obj.Name()
	}
	t := types.Unalias(f.Signature().Recv().Type())
	if p, ok := t.(*types.Pointer); ok {
		t = types.Unalias(p.Elem())
	}
	if named, ok := t.(*types.Named); ok {
		return named.Obj().Name() + "." + f.Name()
	}
	return f.Name()
}
