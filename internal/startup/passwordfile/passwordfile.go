// Package passwordfile implements the parameter password_file in the URLs of stores.
package passwordfile

import (
	"errors"
	"fmt"
	neturl "net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend"
)

const parameter = "password_file"

// otherCredentials says how the stores without a password get their credentials from a file.
var otherCredentials = map[string]string{
	"memory":     "it needs none",
	"sqlite":     "the permissions of its file protect it",
	"kubernetes": "it reads the token file of the pod's service account",
	"s3":         "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or name the file with its keys in AWS_SHARED_CREDENTIALS_FILE",
}

// Alternative says how a store without a password gets its credentials. It is empty for a store that
// takes the parameter. kind is its usual scheme.
func Alternative(kind string) string { return otherCredentials[kind] }

var errTwoPasswords = errors.New("the URL also has a password; remove one of them")

// Resolve replaces the parameter password_file of a URL with the password in that file. kind is the
// usual scheme of the store. The file is nil if the URL names none. Errors match [backend.ErrURL],
// and show no password.
func Resolve(kind, url string) (string, *File, error) {
	address, query, _ := strings.Cut(url, "?")
	parameters := strings.Split(query, "&")
	i := index(parameters, parameter)
	if i < 0 {
		return url, nil, nil
	}
	path := parameters[i][len(parameter+"="):]
	parameters = slices.Delete(parameters, i, i+1)
	file, err := openParameter(kind, path, parameters)
	if err == nil {
		url, err = withPassword(kind, address, parameters, file.recent[0])
	}
	if err != nil {
		return "", nil, backend.NewError(backend.ErrURL, fmt.Sprintf("simba: %s: %v", parameter, err))
	}
	return url, file, nil
}

func openParameter(kind, escapedPath string, others []string) (*File, error) {
	if advice, ok := otherCredentials[kind]; ok {
		return nil, fmt.Errorf("the store %s has no password; %s", kind, advice)
	}
	path, err := neturl.PathUnescape(escapedPath)
	if err != nil || path == "" || index(others, parameter) >= 0 {
		return nil, errors.New("want the path of one file, with %25 for % and %26 for &")
	}
	return Open(path)
}

func withPassword(kind, address string, parameters []string, password string) (string, error) {
	isDSN := kind == "mysql" && !strings.HasPrefix(strings.ToLower(address), "mysql://")
	if !isDSN {
		password = strings.ReplaceAll(neturl.QueryEscape(password), "+", "%20")
	}
	// Behind Sentinel, the password before the @ is that of Sentinel.
	behindSentinel := kind == "redis" && index(parameters, "master_name") >= 0
	switch {
	case index(parameters, "password") >= 0, !behindSentinel && hasPassword.MatchString(address):
		return "", errTwoPasswords
	case isDSN: // USER@tcp(HOST)/DATABASE
		at := strings.LastIndexByte(address, '@')
		name, other, _ := strings.Cut(address[:max(at, 0)], ":")
		if other != "" {
			return "", errTwoPasswords
		}
		address = name + ":" + password + "@" + address[at+1:]
	case behindSentinel, kind == "postgres":
		parameters = append(parameters, "password="+password)
	case kind == "nats" && !strings.Contains(address, "@"): // a token
		address = strings.ReplaceAll(address, "://", "://"+password+"@")
	default:
		address = user.ReplaceAllString(address, "://${1}:"+password+"@")
	}
	if len(parameters) == 0 {
		return address, nil
	}
	return address + "?" + strings.Join(parameters, "&"), nil
}

var (
	// user matches the beginning of each server of a URL, with its user if it has one.
	user        = regexp.MustCompile(`://(?:([^/:]*):?@)?`)
	hasPassword = regexp.MustCompile(`://[^/:]*:[^/]+@`)
)

// index returns the position of the parameter with this name, or -1.
func index(parameters []string, name string) int {
	return slices.IndexFunc(parameters, func(p string) bool { return strings.HasPrefix(p, name+"=") })
}
