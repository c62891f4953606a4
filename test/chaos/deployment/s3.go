package deployment

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/simba-go/simba/backend/s3"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprogram"
)

const bucket = "leases"

// seaweed is SeaweedFS with its S3 gateway, in one process.
type seaweed struct {
	*Deployment
	admin *awss3.Client
	shell []string // the arguments of weed for its shell
}

// IsolateAWS gives the AWS SDK the keys of the user "app", and keeps it from looking for real ones.
func IsolateAWS() {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "app", "AWS_SECRET_ACCESS_KEY": Password, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"AWS_SESSION_TOKEN": "", "AWS_PROFILE": "", "AWS_CA_BUNDLE": "",
	} {
		os.Setenv(name, value)
	}
}

func startSeaweedFS(ctx context.Context, d *Deployment, _ int) (err error) {
	IsolateAWS()
	s := &seaweed{Deployment: d}
	if err := s.startNode(); err != nil {
		return err
	}
	s.admin = s.client("admin")
	openAs := func(user string) Opener {
		return func(ctx context.Context) (Store, error) {
			return s3.New(ctx, s.client(user), s3.Options{Bucket: bucket, Prefix: namespace})
		}
	}
	d.lack("S3 has no command that ends a call", KillCalls)
	d.OneByOne, d.open, d.OpenReader, d.OpenOwn = true, byURL(s3.Open), openAs("reader"), openAs("app")
	d.Refuse, d.Backup, d.WhileFull, d.Reclaim = s.refuse, s.backup, s.whileFull, s.raiseQuota
	d.leads = func(ctx context.Context, _ int) error { return s.put(ctx, "probe", []byte("probe")) }
	d.Records = func(ctx context.Context) (int, error) {
		keys, err := s.keys(ctx)
		return len(keys), err
	}
	d.create = func(ctx context.Context, name string) (string, error) {
		return migrated(ctx, s3.MigrateURL, fmt.Sprintf("s3://%s/%s?region=us-east-1&endpoint=https://%s", bucket, name, d.nodes[0].Addr))
	}
	err = await(ctx, "the bucket accepts objects", func(ctx context.Context) error {
		s.admin.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: new(bucket)}) // an earlier try may have created it
		return d.leads(ctx, 0)
	})
	if err == nil {
		d.URL, err = d.create(ctx, namespace)
	}
	return err
}

func (s *seaweed) startNode() error {
	ports, err := servers.FreePorts(8)
	if err != nil {
		return err
	}
	args := []string{
		"-logtostderr", "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=50", "-master.electionTimeout=1s", "-volume.max=100", "-filer.localSocket=filer.sock",
		"-s3", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0", "-s3.config=users.json",
		"-s3.cert.file=" + certificate.File, "-s3.key.file=" + certificate.KeyFile,
	}
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%d", part, ports[2*i+1]))
	}
	s.shell = []string{"shell",
		fmt.Sprintf("-master=%s.%d", address(ports[2]), ports[3]), fmt.Sprintf("-filer=%s.%d", address(ports[6]), ports[7])}
	return s.add(servers.Custom{
		Program: "weed", Package: testprogram.SeaweedFSPackage, Port: ports[0], Args: args,
		Files: map[string]string{"users.json": seaweedUsers(false)},
		Env:   []string{"HOME=.", "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="}, // these keys would be an administrator's
	}.Start())
}

func seaweedUsers(refuse bool) string {
	return fmt.Sprintf(`{"identities": [
	{"name": "admin", "credentials": [{"accessKey": "admin", "secretKey": %[1]q}], "actions": ["Admin"]},
	{"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": %[1]q}], "actions": ["Read:%[3]s", "List:%[3]s"]},
	{"name": "app", "credentials": [{"accessKey": "app", "secretKey": %[2]q}], "actions": ["Read:%[3]s", "List:%[3]s", "Write:%[3]s"]}
]}`, Password, appPassword(refuse), bucket)
}

func (s *seaweed) client(user string) *awss3.Client {
	return awss3.New(awss3.Options{
		Region: "us-east-1", BaseEndpoint: new("https://" + s.nodes[0].Addr), UsePathStyle: true,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: user, SecretAccessKey: Password}, nil
		}),
	})
}

func (s *seaweed) put(ctx context.Context, key string, data []byte) error {
	return failure(s.admin.PutObject(ctx, &awss3.PutObjectInput{Bucket: new(bucket), Key: &key, Body: bytes.NewReader(data)}))
}

func (s *seaweed) keys(ctx context.Context) (keys []string, err error) {
	pages := awss3.NewListObjectsV2Paginator(s.admin, &awss3.ListObjectsV2Input{Bucket: new(bucket), Prefix: new(namespace + "/")})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, object := range page.Contents {
			keys = append(keys, *object.Key)
		}
	}
	return keys, nil
}

// refuse restarts the server with other keys.
func (s *seaweed) refuse(ctx context.Context, refuse bool) error {
	err := restartAll(ctx, s.nodes, func(int) error {
		return os.WriteFile(s.nodes[0].Path("users.json"), []byte(seaweedUsers(refuse)), 0o600)
	})
	return errors.Join(err, s.Settle(ctx))
}

// enforceQuota sets the quota of the bucket, and makes it read-only or writable by its size.
func (s *seaweed) enforceQuota(ctx context.Context, megabytes int) error {
	node := s.nodes[0]
	commands := fmt.Appendf(nil, "s3.bucket.quota -name=%s -op=set -sizeMB=%d\ns3.bucket.quota.enforce -apply\n",
		bucket, megabytes)
	if err := os.WriteFile(node.Path("commands"), commands, 0o600); err != nil {
		return err
	}
	return runWithInput(ctx, node, "commands", filepath.Join(testprogram.SeaweedFSPackage.Dir(), "bin", "weed"), s.shell...)
}

// whileFull sets the smallest quota, which other data exceed.
func (s *seaweed) whileFull(ctx context.Context, f func()) error {
	ballast := make([]byte, 2<<20)
	rand.Read(ballast) // the server compresses objects
	if err := s.put(ctx, "ballast", ballast); err != nil {
		return err
	}
	err := await(ctx, "the quota is enforced", func(ctx context.Context) error {
		if err := s.enforceQuota(ctx, 1); err != nil {
			return err
		}
		return expect(s.leads(ctx, 0) != nil, "the bucket accepts objects", nil)
	})
	if err == nil {
		f()
	}
	return errors.Join(err, s.raiseQuota(ctx))
}

// raiseQuota is quicker than the manual's other way, volume.vacuum, which takes half a minute.
func (s *seaweed) raiseQuota(ctx context.Context) error {
	return errors.Join(s.enforceQuota(ctx, 1<<20), s.Settle(ctx))
}

// copyNew adds the objects to saved that it lacks. It skips those that disappear in the meantime.
func (s *seaweed) copyNew(ctx context.Context, saved map[string][]byte) error {
	keys, err := s.keys(ctx)
	for _, key := range keys {
		if _, ok := saved[key]; ok {
			continue
		}
		object, failed := s.admin.GetObject(ctx, &awss3.GetObjectInput{Bucket: new(bucket), Key: &key})
		if errors.As(failed, new(*types.NoSuchKey)) {
			continue
		}
		if failed != nil {
			return failed
		}
		saved[key], failed = io.ReadAll(object.Body)
		err = errors.Join(err, failed, object.Body.Close())
	}
	return err
}

// backup copies the objects one by one, like aws s3 sync. A second pass finds notes that have moved during the first.
func (s *seaweed) backup(ctx context.Context) (Restore, error) {
	saved := make(map[string][]byte)
	err := errors.Join(s.copyNew(ctx, saved), s.copyNew(ctx, saved))
	return func(ctx context.Context, lease time.Duration) error {
		return s.withoutClients(ctx, lease, func() error {
			keys, err := s.keys(ctx)
			for _, key := range keys {
				err = errors.Join(err, failure(s.admin.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: new(bucket), Key: &key})))
			}
			for key, data := range saved {
				err = errors.Join(err, s.put(ctx, key, data))
			}
			return err
		})
	}, err
}
