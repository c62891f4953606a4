package job

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
)

// RunsName returns the lease whose note has the run record of a durable schedule.
func RunsName(name string) string { return derive(name, "runs") }

// CheckpointName returns the lease whose note has the checkpoint of name, if the note of name
// itself has a different use.
func CheckpointName(name string) string { return derive(name, "checkpoint") }

// RecordNames returns the leases of the notes that the leader of name may hold besides its own.
func RecordNames(name string) []string {
	return []string{RunsName(name), CheckpointName(name), ControlName(name), SummaryName(name), StartsName(name)}
}

// PeriodName returns the lease whose checkpoint has the last run of simba once --per for name.
func PeriodName(name string) string { return derive(name, "period") }

// InSet returns the name of the job for an entry of a set of schedules.
func InSet(set, entry string) string { return set + "." + entry }

// SeatName returns the lease with a number, from 0, of those that the processes of a set hold.
func SeatName(set string, seat int) string { return derive(set, "seat."+strconv.Itoa(seat)) }

// BucketName returns the lease of the bucket that may list key as complete.
func BucketName(name, key string) string {
	_, bucket, _ := Locate(name, key)
	return bucket
}

// BucketNames returns all values of [BucketName] for a name.
func BucketNames(name string) []string {
	names := make([]string, Buckets)
	for i := range names {
		names[i] = derive(name, "once."+strconv.Itoa(i))
	}
	return names
}

// Locate returns the [KeyName] and the [BucketName] of a key, and its fingerprint.
func Locate(name, key string) (keyName, bucketName string, f Fingerprint) {
	sum := Digest(key)
	keyName = derive(name, "key."+hex.EncodeToString(sum[:12]))
	bucketName = derive(name, "once."+strconv.Itoa(int(sum[sha256.Size-1])%Buckets))
	return keyName, bucketName, fingerprintIn(sum)
}

// KeyName returns the lease that the caller holds while it works on key. Its note is the
// checkpoint of an unfinished run, or the [Completion] of the key.
func KeyName(name, key string) string { return derive(name, "key."+HexDigest(key)) }

// IsKeyName reports whether lease is the [KeyName] of name and some key.
func IsKeyName(lease, name string) bool {
	_, rest, ok := strings.CutLast(lease, KeyInfix)
	if !ok {
		return false
	}
	hash, _, _ := strings.Cut(rest, ".")
	return len(hash) == len(HexDigest("")) && lease == derive(name, "key."+hash)
}

// derive returns a valid name for a role of name. A hash replaces the end of a long name.
func derive(name, role string) string {
	suffix := ":simba." + role
	if len(name)+len(suffix) > backend.MaxName {
		suffix += "." + HexDigest(name)
		name = name[:backend.MaxName-len(suffix)]
	}
	return name + suffix
}

// Digest is the hash in all stored names and fingerprints.
func Digest(text string) [sha256.Size]byte { return sha256.Sum256([]byte(text)) }

// HexDigest returns the short form of [Digest] that is part of a name.
func HexDigest(text string) string {
	sum := Digest(text)
	return hex.EncodeToString(sum[:12])
}

// HiddenName returns name if a hash has replaced its end in the derived name, and otherwise "".
func HiddenName(name, derived string) string {
	if len(derived) > len(name) && derived[:len(name)+1] == name+":" {
		return ""
	}
	return name
}
