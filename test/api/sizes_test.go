package api_test

import (
	"reflect"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/task"
)

// sizesOf returns the numbers of entries in all maps of a client, by the names of the fields. The client must have nothing to do. The state of
// its actors is not included: the simulator compares that.
func sizesOf(c *simba.Client) map[string]int {
	sizes := make(map[string]int)
	addSizes(reflect.ValueOf(c), "client", sizes, make(map[uintptr]bool))
	return sizes
}

func addSizes(v reflect.Value, path string, sizes map[string]int, seen map[uintptr]bool) {
	switch v.Kind() {
	case reflect.Map:
		sizes[path] = v.Len()
	case reflect.Pointer:
		if !seen[v.Pointer()] {
			seen[v.Pointer()] = true
			addSizes(v.Elem(), path, sizes, seen)
		}
	case reflect.Struct:
		switch v.Type().PkgPath() {
		case reflect.TypeFor[simba.Client]().PkgPath(), reflect.TypeFor[actor.System]().PkgPath(), reflect.TypeFor[task.Host]().PkgPath():
			for i := range v.NumField() {
				addSizes(v.Field(i), path+"."+v.Type().Field(i).Name, sizes, seen)
			}
		}
	}
}
