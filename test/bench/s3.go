package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend/s3"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

const s3Bucket, s3Region, s3Key = "bench", "us-east-1", "dummy"

// startS3 starts SeaweedFS with its default durability, whatever c.fsync says.
func startS3(c config) (*store, error) {
	// SeaweedFS makes these keys its administrator's, and the SDK does not look for real ones.
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": s3Key, "AWS_SECRET_ACCESS_KEY": s3Key, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_SESSION_TOKEN": "", "AWS_PROFILE": "", "AWS_CA_BUNDLE": "",
	} {
		os.Setenv(name, value)
	}
	server, err := atDistance(c.rtt)(startSeaweedFS())
	if err != nil {
		return nil, err
	}
	server.URL = fmt.Sprintf("s3://%s?region=%s&endpoint=http://%s", s3Bucket, s3Region, server.Addr)
	return &store{
		server:     server,
		prepare:    func(ctx context.Context) error { return prepareBucket(ctx, server) },
		libraries:  []library{simbaOn(s3.Open)},
		maxClients: 101,
		calls:      uncounted,
		stop:       server.Stop,
	}, nil
}

func startSeaweedFS() (*servers.Server, error) {
	ports, err := servers.FreePorts(8)
	if err != nil {
		return nil, err
	}
	args := []string{
		"-logtostderr", "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=50", "-master.electionTimeout=1s", "-volume.max=100", "-filer.localSocket=filer.sock",
		"-s3", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
	}
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%d", part, ports[2*i+1]))
	}
	return servers.Custom{
		Program: "weed", Package: testprogram.SeaweedFSPackage, Port: ports[0], Args: args, Env: []string{"HOME=."},
	}.Start()
}

// prepareBucket creates and migrates the bucket. The server listens before it accepts objects.
func prepareBucket(ctx context.Context, server *servers.Server) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	admin := awss3.New(awss3.Options{
		Region: s3Region, BaseEndpoint: new("http://" + server.Addr), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(s3Key, s3Key, ""),
	})
	for {
		admin.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: new(s3Bucket)}) // an earlier try may have created it
		err := migrateURL(ctx, server.URL)
		if err == nil {
			return nil
		}
		if sleep(ctx, time.Second); ctx.Err() != nil {
			return err
		}
	}
}
