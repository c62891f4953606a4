package s3

import (
	"bytes"
	"context"
	"fmt"
	neturl "net/url"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/backend/internal/pemfile"
)

// parameterNames are the parameters of a URL.
var parameterNames = []string{"region", "endpoint", maxlease.Parameter}

// parameters are the parameters of a URL. Each may be empty.
type parameters struct{ region, endpoint string }

// parseURL splits a URL. Errors contain no part of the URL that could be a secret.
func parseURL(url string) (options Options, p parameters, err error) {
	rest, ok := strings.CutPrefix(url, "s3://")
	if !ok {
		return options, p, fmt.Errorf("%w: want s3://BUCKET/PREFIX", ErrURL)
	}
	path, query, _ := strings.Cut(rest, "?")
	if strings.Contains(path, "@") {
		return options, p, fmt.Errorf("%w: the URL has a user or a password; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead", ErrURL)
	}
	options.Bucket, options.Prefix, _ = strings.Cut(path, "/")
	options.Prefix = strings.TrimSuffix(options.Prefix, "/")
	if strings.Count(options.Bucket, ":") == 1 || strings.HasSuffix(options.Bucket, ".amazonaws.com") {
		return options, p, fmt.Errorf("%w: the URL has a server in place of the bucket; want s3://BUCKET/PREFIX?endpoint=https://HOST:PORT", ErrURL)
	}
	values, err := hosturl.ParseParameters(query, parameterNames...)
	if err == nil {
		options.MaxLease, err = values.MaxLease()
	}
	if err != nil {
		return options, p, fmt.Errorf("%w: %w", ErrURL, err)
	}
	p = parameters{region: values.Get("region"), endpoint: values.Get("endpoint")}
	if values.Has("endpoint") {
		server, err := neturl.Parse(p.endpoint)
		if err != nil || server.Scheme != "http" && server.Scheme != "https" || server.Host == "" || server.User != nil {
			return options, p, fmt.Errorf("%w: invalid parameter endpoint: want https://HOST:PORT", ErrURL)
		}
		if err := hosturl.CheckPorts(server.Host); err != nil {
			return options, p, fmt.Errorf("%w: the parameter endpoint: %w", ErrURL, err)
		}
	}
	return options, p, nil
}

func newClient(ctx context.Context, p parameters) (*s3.Client, error) {
	var options []func(*config.LoadOptions) error
	if path := os.Getenv("AWS_CA_BUNDLE"); path != "" {
		var text []byte
		file, err := pemfile.Read(path)
		if err == nil {
			text, err = file.Certificates()
		}
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		options = append(options, config.WithCustomCABundle(bytes.NewReader(text)))
	}
	loaded, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, err
	}
	env, err := config.NewEnvConfig()
	if err != nil {
		return nil, err
	}
	if p.region != "" {
		loaded.Region = p.region
	}
	if p.endpoint != "" {
		loaded.BaseEndpoint = &p.endpoint
	}
	client := s3.NewFromConfig(loaded, func(o *s3.Options) {
		if o.Credentials != nil {
			o.Credentials = withRotation(o.Credentials, env)
		}
		o.HTTPClient = withRedial(o.HTTPClient, env.CustomCABundle)
		if o.BaseEndpoint == nil {
			return
		}
		o.UsePathStyle = true // the names of buckets are not in the DNS of most other servers
		if o.Region == "" {
			o.Region = "us-east-1" // their default
		}
	})
	if client.Options().Region == "" {
		return nil, fmt.Errorf("%w: no region; write s3://BUCKET/PREFIX?region=eu-central-1, or set AWS_REGION", ErrURL)
	}
	return client, nil
}
