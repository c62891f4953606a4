package hosturl

import (
	"net"
	neturl "net/url"
	"slices"
	"strings"
	"testing"
)

// parse does all that a store does with a URL, except reading files.
func parse(url string) (u URL, files *TLSFiles, err error) {
	if u, err = Parse(url, "x://HOST/PATH", "tls", "ca", "cert", "key"); err == nil {
		u.Hosts, err = Addresses(u.Hosts, "7")
	}
	if err == nil {
		files, err = u.Parameters.TLS()
	}
	return u, files, err
}

func TestParse(t *testing.T) {
	u, files, err := parse("x://u%40:p%2F:@one,[::1]:2,::2/a/b?tls=true&ca=f")
	if err != nil || u.User != "u@" || u.Password != "p/:" || u.Path != "/a/b" || *files != (TLSFiles{CA: "f"}) ||
		!slices.Equal(u.Hosts, []string{"one:7", "[::1]:2", "[::2]:7"}) {
		t.Errorf("got %+v, %+v, %v", u, files, err)
	}
}

func TestInvalidURLs(t *testing.T) {
	for url, want := range map[string]string{
		"y://u:secret@h":           "must begin with x://",
		"x://u:secret@":            "no server",
		"x://u:secret":             "invalid server 1 of 1",
		"x://u:a?secret@h":         "%3F",
		"x://u:secret/@h":          "%2F",
		"x://u:secret%@h":          "hexadecimal",
		"x://https://h":            "?tls=true",
		"x://h?ssl=true":           "want tls, ca, cert or key",
		"x://h?tls":                "want true or false",
		"x://h?tls=false&tls=true": "twice",
		"x://h?ca=f":               "need tls=true",
	} {
		if _, _, err := parse(url); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want an error with %q and without the password", url, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("p@ss/?", "one:1,[::1]/a?tls=true")
	f.Add("", "h?"+strings.Repeat("x", 2000))
	f.Fuzz(func(t *testing.T, password, rest string) {
		password += "secret"
		escaped := strings.ReplaceAll(neturl.QueryEscape(password), "+", "%20")
		u, _, err := parse("x://u:" + escaped + "@" + rest)
		if err != nil {
			if text := err.Error(); len(text) > 1000 || strings.Contains(text, "secret") && !strings.Contains(rest, "secret") {
				t.Fatalf("the error is too long, or has the password: %v", err)
			}
			return
		}
		if u.Password != password {
			t.Errorf("the password is %q, want %q", u.Password, password)
		}
		for _, address := range u.Hosts {
			if _, _, err := net.SplitHostPort(address); err != nil {
				t.Error(err)
			}
		}
	})
}
