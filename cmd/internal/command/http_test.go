//go:build unix

package command

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/runner"
	"github.com/simba-go/simba/internal/testkit/testprogram"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// pageURL waits until simba serves the status page, and returns its URL.
func (p *process) pageURL(w *testEnv) *url.URL {
	p.t.Helper()
	var found []string
	w.waitFor("the status page", func() bool {
		found = regexp.MustCompile(`serving the status page" url=(\S+)`).FindStringSubmatch(p.stderr.String())
		return found != nil
	})
	u, err := url.Parse(found[1])
	if err != nil {
		p.t.Fatal(err)
	}
	return u
}

// fetch returns the code and the body of an answer, or the code 0 if there is none.
func fetch(t *testing.T, url *url.URL) (code int, body string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testTimeout}
	resp, err := client.Get(url.String())
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// TestHTTP: run, schedule and share serve the page and the probes until they exit, also if a browser is slow.
func TestHTTP(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"run", "x"}, {"schedule", "x", "--every", "1h"}, {"share", "x", "--partitions", "1"},
	} {
		t.Run(args[0], func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			p := w.start(append(args, "--http", "0", "--log-level", "info", "--", "sh", "-c", exitsOnTerm)...)
			p.beginToken()
			page := p.pageURL(w)
			if host := page.Hostname(); host != "127.0.0.1" {
				t.Errorf("a port alone is served at %s", host)
			}
			for path, want := range map[string]string{"/": "<strong>This process</strong>", "/livez": "ok\n", "/readyz": "ok\n"} {
				if args[0] == "share" && path == "/" {
					want = "This process</th>"
				}
				if code, body := fetch(t, page.JoinPath(path)); code != http.StatusOK || !strings.Contains(body, want) {
					t.Errorf("%s: %d %s", path, code, body)
				}
			}
			slow, err := net.Dial("tcp", page.Host)
			if err != nil {
				t.Fatal(err)
			}
			defer slow.Close()
			if _, err := io.WriteString(slow, "GET / HTTP/1.1\r\n"); err != nil {
				t.Fatal(err)
			}
			p.signal(syscall.SIGTERM)
			p.expectLine("asked")
			p.wait()
			if code, body := fetch(t, page); code != 0 {
				t.Errorf("after the exit: %d %s", code, body)
			}
		})
	}
}

func TestOnlyProbesNeedNoHost(t *testing.T) {
	routes := localOnly(&net.TCPAddr{IP: net.IPv6loopback}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for path, want := range map[string]int{"/leader": 200, "/livez": 200, "/readyz": 200, "/": 421, "/metrics": 421} {
		answer, request := httptest.NewRecorder(), httptest.NewRequest("OPTIONS", path, nil)
		request.Host = ""
		routes.ServeHTTP(answer, request)
		expectEqual(t, path, answer.Code, want)
	}
}

func TestUnhealthyLeaderFailsEachKindOfCheck(t *testing.T) {
	leader := whileHealthy(new(runner.HealthCheck), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, method := range []string{"GET", "HEAD", "OPTIONS"} {
		answer := httptest.NewRecorder()
		leader.ServeHTTP(answer, httptest.NewRequest(method, "/leader", nil))
		expectEqual(t, method, answer.Code, 503)
	}
}

// A website cannot read the page through a name that it points to the loopback interface.
func TestLocalOnly(t *testing.T) {
	page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	for _, test := range []struct {
		addr, host string
		want       int
	}{
		{"127.0.0.1", "127.0.0.1:8080", 200}, {"127.0.0.1", "localhost:8080", 200}, {"127.0.0.1", "localhost", 200}, {"::1", "[::1]:8080", 200},
		{"127.0.0.1", "evil.example:8080", 421}, {"::1", "evil.example", 421}, {"127.0.0.1", "", 421}, {"0.0.0.0", "web-1.example:8080", 200},
	} {
		answer, request := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		request.Host = test.host
		localOnly(&net.TCPAddr{IP: net.ParseIP(test.addr)}, page).ServeHTTP(answer, request)
		if answer.Code != test.want {
			t.Errorf("at %s, a request for %q gets %d, want %d", test.addr, test.host, answer.Code, test.want)
		}
	}
}

func TestHTTPAddress(t *testing.T) {
	for in, want := range map[string]string{
		"8080": "127.0.0.1:8080", ":8080": "127.0.0.1:8080", "0.0.0.0:80": "0.0.0.0:80", "[::]:80": "[::]:80", "web.example:0": "web.example:0",
		"": "", ":": "", "x": "", "1.2.3.4": "", "::1": "", ":65536": "", ":-1": "", "http://localhost:80": "",
	} {
		var a httpAddress
		if err := a.Set(in); string(a) != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", in, a, err, want)
		}
	}
}

// A port that is taken is an error, before simba contends for the lease.
func TestHTTPPortTaken(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	code, stdout, stderr := w.run("run", "x", "--http", listener.Addr().String(), "--", "echo", "started")
	want := fmt.Sprintf("simba: --http: cannot listen at %s: bind: address already in use", listener.Addr())
	if code != exit.Unavailable || stdout != "" || stderr != want {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}

// watchPage shows a page in a frame, and reports its text after each change.
const watchPage = `<!DOCTYPE html><iframe src="/page/"></iframe><script>
const frame = document.querySelector("iframe")
let loads = 0, last
frame.onload = () => loads++
setInterval(() => {
	const text = loads + " loads: " + frame.contentDocument?.title + ": " + frame.contentDocument?.body?.innerText
	if (text === last) return
	last = text
	fetch("/report", { method: "POST", body: text })
}, 50)
</script>`

// startBrowser opens a URL in Chromium without a window, until the test ends.
func startBrowser(t *testing.T, w *testEnv, url string) {
	t.Helper()
	chromium := testprogram.Need(t, "chromium")
	folder, err := os.MkdirTemp("", "simba-browser-")
	if err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--user-data-dir=" + folder, "--remote-debugging-port=0", url,
	}
	if os.Getuid() == 0 {
		args = append([]string{"--no-sandbox"}, args...)
	}
	cmd := testprogram.Command(chromium, args...)
	cmd.Env = append(cmd.Env, "HOME="+folder, "XDG_CONFIG_HOME="+folder, "XDG_CACHE_HOME="+folder)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		cmd.Wait() // it was killed
		w.waitFor("the browser's last process", func() bool { return os.RemoveAll(folder) == nil })
	})
}

// TestPageInBrowser: the page of a process that waits shows how it becomes the leader, and then that the process has gone. The page
// updates itself, below the path of a proxy.
func TestPageInBrowser(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	first := w.start("run", "x", "--id", "first", "--", "sh", "-c", exitsOnTerm)
	first.beginToken()
	second := w.start("run", "x", "--id", "second", "--http", "0", "--log-level", "info", "--", "sh", "-c", exitsOnTerm)
	reports := make(chan string)
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, watchPage) })
	proxy := httputil.NewSingleHostReverseProxy(second.pageURL(w))
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	transport := &http.Transport{DisableKeepAlives: true}
	proxy.Transport = transport
	mux.Handle("/page/", http.StripPrefix("/page", proxy))
	mux.HandleFunc("/report", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body) // what arrived, if the browser was killed
		select {
		case reports <- strings.Join(strings.Fields(string(text)), " "):
		case <-r.Context().Done():
		}
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	startBrowser(t, w, server.URL)

	const browserTimeout = 3 * time.Minute // a browser takes long to start on a busy machine
	timeout := time.NewTimer(browserTimeout)
	defer timeout.Stop()
	await := func(want string) {
		t.Helper()
		last := "nothing"
		for {
			select {
			case last = <-reports:
				if strings.HasPrefix(last, "1 loads: ") && strings.Contains(last, want) {
					return
				}
			case <-timeout.C:
				t.Fatalf("the page does not show %q, but %s", want, last)
			}
		}
	}
	await("Leads 0 of 1 Locks 0")
	await("x first")
	first.signal(syscall.SIGTERM)
	second.beginToken()
	await("x This process")
	second.signal(syscall.SIGTERM)
	second.wait()
	await("This process does not answer. The page shows its state of")
}
