package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
)

// fileCredentials follows changes of the keys in the files of ~/.aws, which the library reads only
// once. It renews the credentials of other sources by itself.
type fileCredentials struct {
	aws.CredentialsProvider
	profile, configFile, credentialsFile string

	mu      sync.Mutex
	stamp   string          // of the files when they were read
	current aws.Credentials // the last keys that they had
}

func withRotation(provider aws.CredentialsProvider, env config.EnvConfig) aws.CredentialsProvider {
	return &fileCredentials{
		CredentialsProvider: provider,
		profile:             cmp.Or(env.SharedConfigProfile, config.DefaultSharedConfigProfile),
		configFile:          cmp.Or(env.SharedConfigFile, config.DefaultSharedConfigFilename()),
		credentialsFile:     cmp.Or(env.SharedCredentialsFile, config.DefaultSharedCredentialsFilename()),
	}
}

// Retrieve implements [aws.CredentialsProvider]. While the files have no keys, it returns the last ones.
func (f *fileCredentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	first, err := f.CredentialsProvider.Retrieve(ctx)
	if err != nil || !strings.HasPrefix(first.Source, "SharedConfigCredentials") {
		return first, err
	}
	stamp := stampOf(f.configFile) + stampOf(f.credentialsFile)
	f.mu.Lock()
	defer f.mu.Unlock()
	if stamp != f.stamp {
		shared, err := config.LoadSharedConfigProfile(ctx, f.profile, func(o *config.LoadSharedConfigOptions) {
			o.ConfigFiles, o.CredentialsFiles = []string{f.configFile}, []string{f.credentialsFile}
		})
		if err == nil && shared.Credentials.HasKeys() {
			f.stamp, f.current = stamp, shared.Credentials
		}
	}
	if !f.current.HasKeys() {
		return first, nil
	}
	return f.current, nil
}

// stampOf returns a text that changes with a file.
func stampOf(file string) string {
	info, err := os.Stat(file)
	if err != nil {
		return "missing "
	}
	return fmt.Sprintln(info.ModTime().UnixNano(), info.Size())
}

// trust makes a transport trust roots.
func trust(roots *x509.CertPool) func(*http.Transport) {
	return func(t *http.Transport) {
		t.TLSClientConfig = cmp.Or(t.TLSClientConfig.Clone(), &tls.Config{})
		t.TLSClientConfig.RootCAs = roots
	}
}
