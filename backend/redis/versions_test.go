package redis

import (
	"reflect"
	"testing"

	goredis "github.com/redis/go-redis/v9"
)

func TestURLsWorkWithEachVersionOfTheDriver(t *testing.T) {
	for _, raw := range []string{
		"redis://h?pipeline_pool_size=2&pipeline_read_buffer_size=4096&pipeline_write_buffer_size=4096",
		"redis://h?addr=g:1&route_by_latency_tolerance=1ms",
	} {
		if _, err := parseURL(raw, false); err != nil {
			t.Errorf("%s: %v", raw, err)
		}
	}
}

// laterOptions are the options that make newest checks, with the value that turns each off.
var laterOptions = map[string]string{"PipelinePoolSize": "-1", "ClientSideCacheConfig": "<nil>"}

func TestLaterFeaturesOfTheDriverAreOff(t *testing.T) {
	var given, got goredis.Options
	for name := range laterOptions {
		field := reflect.ValueOf(&given).Elem().FieldByName(name)
		if field.IsValid() != (goredis.Version() >= "9.22") {
			t.Fatalf("go-redis %s has the option %s: %v", goredis.Version(), name, field.IsValid())
		}
		if field.Kind() == reflect.Pointer {
			field.Set(reflect.New(field.Type().Elem()))
		}
	}
	capture := func(o *goredis.Options) *goredis.Client {
		got = *o
		return scripted(nil).connect(o.Addr, 0)
	}
	connector(given, capture)("a:1", 0).Close()
	for name, off := range laterOptions {
		if field := reflect.ValueOf(got).FieldByName(name); field.IsValid() {
			expectText(t, name, field, off)
		}
	}
}
