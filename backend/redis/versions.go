package redis

import (
	"net/url"
	"reflect"

	goredis "github.com/redis/go-redis/v9"
)

// A program may use any version of go-redis from the one in go.mod on. This file has what differs
// between them.

// disableLaterFeatures turns off the second connection pool and the cache of answers. It finds the
// options by name, because the oldest supported version does not have them.
func disableLaterFeatures(o *goredis.Options) {
	const disabled = -1 // 0 means the default
	options := reflect.ValueOf(o).Elem()
	if size := options.FieldByName("PipelinePoolSize"); size.IsValid() {
		size.SetInt(disabled)
	}
	for _, name := range []string{"ClientSideCache", "ClientSideCacheConfig"} {
		if cache := options.FieldByName(name); cache.IsValid() {
			cache.SetZero()
		}
	}
}

// dropLaterParameters removes the parameters that only some versions accept, so that a URL works
// with all of them. They have no effect on a store: it has no pool for pipelines, and uses only the
// master.
func dropLaterParameters(q url.Values) {
	q.Del("pipeline_pool_size")
	q.Del("pipeline_read_buffer_size")
	q.Del("pipeline_write_buffer_size")
	q.Del("route_by_latency_tolerance")
}
