// Command simba-all is the command simba with more stores and with metrics, which have many dependencies.
package main

import (
	"net/http"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/etcd"
	_ "github.com/simba-go/simba/backend/nats"
	_ "github.com/simba-go/simba/backend/s3"
	"github.com/simba-go/simba/cmd/internal/command"
	"github.com/simba-go/simba/metrics/prometheus"
)

func main() {
	command.Main(func(c *simba.Client) (http.Handler, error) { return prometheus.Handler(c) })
}
