package recordcheck

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/checkpoint"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
)

// A format is a kind of stored record. The formats of one lease meet each other's readers.
type format struct {
	lease func(name string) string
	full  any // has each stored field set
	text  string
	read  func(text string) any
}

func formatOf[T any](lease func(string) string, write func(T) string, read func(string) T) format {
	var full T
	fill(reflect.ValueOf(&full).Elem())
	return format{lease, full, write(full), func(text string) any { return read(text) }}
}

var formats = []format{
	formatOf(job.RunsName, asJSON, orZero(schedule.ParseRecord)),
	formatOf(job.RunsName, asJSON, cronnote.ParseRecord),
	formatOf(job.ControlName, asJSON, job.ParseControl),
	formatOf(job.SummaryName, asJSON, orZero(job.ParseSummary)),
	formatOf(job.SourceName, asJSON, orZero(job.ParseSource)),
	formatOf(job.PeriodName, asCheckpoint, orZero(job.ParsePeriodRun)),
	formatOf(cronnote.ActiveName, cronnote.Claims.Text, cronnote.ParseClaims),
}

func asJSON[T any](record T) string { return job.EncodeWithin(1<<20, &record) }

func asCheckpoint[T any](record T) string {
	text, _ := checkpoint.Save{Value: job.Checkpoint(asJSON(record))}.Apply("")
	return text
}

func orZero[T any](parse func(string) (T, bool)) func(string) T {
	return func(text string) (zero T) {
		if record, ok := parse(text); ok {
			return record
		}
		return zero
	}
}

// storedFields returns the fields of a struct by their names in Go. So two fields with one name in
// JSON both count.
func storedFields(v reflect.Value) map[string]reflect.Value {
	fields := map[string]reflect.Value{}
	for _, f := range reflect.VisibleFields(v.Type()) {
		if f.IsExported() && !f.Anonymous && f.Tag.Get("json") != "-" {
			fields[f.Name] = v.FieldByIndex(f.Index)
		}
	}
	if v.Type() == reflect.TypeFor[cronnote.Record]() {
		delete(fields, "InFirstDelay") // a line has no initial delay, and stores its pending tick under that name
	}
	return fields
}

func fill(v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(7, 0).UTC()))
	case v.Kind() == reflect.Struct:
		for _, field := range storedFields(v) {
			fill(field)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("text")
	case v.CanInt():
		v.SetInt(7)
	case v.CanUint():
		v.SetUint(7)
	default:
		panic(fmt.Sprint("fill needs a case for ", v.Type()))
	}
}

// A reader returns each field that it shares with the writer, and takes no other one for its own.
func TestEachReaderReadsEachRecordOfItsLease(t *testing.T) {
	for _, writer := range formats {
		written := storedFields(reflect.ValueOf(writer.full))
		for _, reader := range formats {
			if reader.lease("a") != writer.lease("a") {
				continue
			}
			for name, got := range storedFields(reflect.ValueOf(reader.read(writer.text))) {
				want, ok := written[name]
				if !ok || want.Type() != got.Type() {
					want = reflect.Zero(got.Type())
				}
				if !reflect.DeepEqual(got.Interface(), want.Interface()) {
					t.Errorf("a %T read as a %T has %s = %v, want %v", writer.full, reader.full, name, got, want)
				}
			}
		}
	}
}

// The record of a kept key has one of two outcomes.
func TestCompletionKeepsEachField(t *testing.T) {
	var saved job.Completion
	fill(reflect.ValueOf(&saved).Elem())
	dropped := saved
	saved.Outcome.Dropped = 0
	dropped.Outcome.Saved, dropped.Outcome.Value = false, ""
	for _, want := range []job.Completion{saved, dropped} {
		if got, _ := job.ParseCompletion(want.Text()); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestOnlyDamagedRecordsAreUnreadable(t *testing.T) {
	for _, name := range []string{"shop.a", strings.Repeat("a", backend.MaxName)} {
		for _, f := range formats {
			for text, want := range map[string]bool{f.text: true, "": true, f.text[:len(f.text)/2]: false} {
				if got := IsReadable(f.lease(name), text); got != want {
					t.Errorf("%q in %s: readable is %v, want %v", text, f.lease(name), got, want)
				}
			}
		}
		for _, lease := range []string{
			name, job.CheckpointName(name), job.KeyName(name, "k"), job.BucketName(name, "k"),
			"a:simba.runs2",
		} {
			if !IsReadable(lease, asCheckpoint("anything")) {
				t.Errorf("a checkpoint in %s is unreadable", lease)
			}
		}
	}
}

func TestNotesOfRatesAreReadable(t *testing.T) {
	for _, name := range []string{"a", strings.Repeat("a", backend.MaxName)} {
		for text, want := range map[string]bool{job.RateNote{PaidAt: 5}.Text(): true, "rate 5 more": true, "rate ": false, "5": false} {
			if got := IsReadable(job.RateName(name, "k"), text); got != want {
				t.Errorf("%q: readable is %v, want %v", text, got, want)
			}
		}
	}
}

func TestNotesOfKeysAreReadable(t *testing.T) {
	for text, want := range map[string]bool{job.Completion{AtMilli: 5, By: "web"}.Text(): true, "+": true, "don": false} {
		if got := IsReadable(job.KeyName("a", "k"), text); got != want {
			t.Errorf("%q: readable is %v, want %v", text, got, want)
		}
	}
}
