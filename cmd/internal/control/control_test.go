package control

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/internal/testkit/testmachine"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	testmachine.UsePlainSettings()
	goleak.VerifyTestMain(m)
}

// testTimeout is how long a test waits for an expected event.
const testTimeout = 30 * time.Second

// fakeLeader leads in one session.
type fakeLeader struct {
	session  string
	token    uint64
	handover func(ctx context.Context) error // nil: succeeds at once

	mu        sync.Mutex
	cooldowns []time.Duration // of all calls of StepDown
}

func (f *fakeLeader) Token(_, session string) uint64 {
	if session == f.session {
		return f.token
	}
	return 0
}

func (f *fakeLeader) StepDown(ctx context.Context, _ string, cooldown time.Duration) error {
	f.mu.Lock()
	f.cooldowns = append(f.cooldowns, cooldown)
	f.mu.Unlock()
	if f.handover == nil {
		return nil
	}
	return f.handover(ctx)
}

func (f *fakeLeader) calls() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.cooldowns)
}

// newFolder returns the path of a folder that does not exist. It is short enough for sockets on every system.
func newFolder(t *testing.T) string {
	t.Helper()
	return filepath.Join(testmachine.ShortDir(t), "run")
}

func listen(t *testing.T, folder, name string, f *fakeLeader) *Listener {
	t.Helper()
	l, err := Listen(folder, name, f)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// listenRaw listens on a socket of the name without answering requests.
func listenRaw(t *testing.T, folder, name, label string) *net.UnixListener {
	t.Helper()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(folder, socketPrefix(name)+label+socketSuffix), Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// TestOnlyTheLeaderStepsDown: of all processes on this machine, only the one that leads the name in the session steps down.
func TestOnlyTheLeaderStepsDown(t *testing.T) {
	dir := newFolder(t)
	leader := &fakeLeader{session: "A", token: 7}
	others := []*fakeLeader{{session: "B", token: 8}, {session: "A"}, {session: "A", token: 9}}
	listen(t, dir, "x", leader)
	listen(t, dir, "x", others[0])
	listen(t, dir, "x", others[1]) // no longer leads
	listen(t, dir, "y", others[2])
	token, err := StepDown(t.Context(), dir, "x", "A", time.Minute)
	if token != 7 || err != nil {
		t.Errorf("got %d, %v", token, err)
	}
	if leader.calls() != 1 || leader.cooldowns[0] != time.Minute {
		t.Errorf("StepDown was called with %v", leader.cooldowns)
	}
	for _, o := range others {
		if o.calls() > 0 {
			t.Errorf("the process with token %d has stepped down too", o.token)
		}
	}
}

// slowLeader does not know yet that it leads when it is asked for the first time.
type slowLeader struct {
	fakeLeader
	asked atomic.Bool
}

func (s *slowLeader) Token(lease, session string) uint64 {
	if !s.asked.Swap(true) {
		return 0
	}
	return s.fakeLeader.Token(lease, session)
}

// TestLeaderLearnsOfItsTerm: the store names a new holder before that process has received the answer of the store.
func TestLeaderLearnsOfItsTerm(t *testing.T) {
	dir := newFolder(t)
	leader := &slowLeader{fakeLeader: fakeLeader{session: "A", token: 7}}
	l, err := Listen(dir, "x", leader)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if token, err := StepDown(t.Context(), dir, "x", "A", 0); token != 7 || err != nil {
		t.Errorf("got %d, %v", token, err)
	}
}

func TestNotLeading(t *testing.T) {
	dir := newFolder(t)
	expect := func(when string) {
		t.Helper()
		if _, err := StepDown(t.Context(), dir, "x", "A", 0); !errors.Is(err, ErrNotLeading) {
			t.Errorf("%s: %v", when, err)
		}
	}
	expect("without a folder")
	if err := prepare(dir); err != nil {
		t.Fatal(err)
	}
	expect("in an empty folder")
	l := listen(t, dir, "x", &fakeLeader{session: "B", token: 1})
	expect("in another session")
	l.Close()
	if left := sockets(dir, ""); len(left) > 0 {
		t.Errorf("Close has left %q", left)
	}
	dead := listenRaw(t, dir, "x", "dead")
	dead.SetUnlinkOnClose(false)
	dead.Close()
	expect("with the socket of a killed process")
}

// TestLeaderFails: the caller gets the error of the leader.
func TestLeaderFails(t *testing.T) {
	dir := newFolder(t)
	listen(t, dir, "x", &fakeLeader{session: "A", token: 7, handover: func(context.Context) error { return errors.New("stopped already") }})
	if token, err := StepDown(t.Context(), dir, "x", "A", 0); token != 7 || err == nil || err.Error() != "stopped already" {
		t.Errorf("got %d, %v", token, err)
	}
}

// TestFrozen: the system accepts connections for a frozen process, which does not answer. It does not delay a request to the leader.
func TestFrozen(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	dir := newFolder(t)
	leader := &fakeLeader{session: "A", token: 7}
	listen(t, dir, "x", leader)
	frozen := listenRaw(t, dir, "x", "frozen")
	began := time.Now()
	if token, err := StepDown(t.Context(), dir, "x", "A", 0); token != 7 || err != nil || time.Since(began) >= ResponseTimeout {
		t.Errorf("got %d, %v after %v", token, err, time.Since(began))
	}
	_, err := StepDown(t.Context(), dir, "x", "B", 0)
	var noResponse *NoResponseError
	if !errors.As(err, &noResponse) || len(noResponse.Sockets) != 1 || noResponse.Sockets[0] != frozen.Addr().String() {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("cause")
	cancel(cause)
	if _, err := StepDown(ctx, dir, "x", "B", 0); !errors.Is(err, cause) {
		t.Errorf("got %v", err)
	}
}

// TestCallerGivesUp: the handover continues when the caller stops waiting.
func TestCallerGivesUp(t *testing.T) {
	dir := newFolder(t)
	begun, proceed, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	listen(t, dir, "x", &fakeLeader{session: "A", token: 7, handover: func(ctx context.Context) error {
		defer close(done)
		close(begun)
		<-proceed
		return ctx.Err()
	}})
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("cause")
	go func() { <-begun; cancel(cause) }()
	if _, err := StepDown(ctx, dir, "x", "A", 0); !errors.Is(err, cause) {
		t.Errorf("got %v", err)
	}
	close(proceed)
	<-done
}

// TestLeaderDies: if the leader dies during the handover, the result is unknown.
func TestLeaderDies(t *testing.T) {
	dir := newFolder(t)
	if err := prepare(dir); err != nil {
		t.Fatal(err)
	}
	dying := listenRaw(t, dir, "x", "dying")
	go func() {
		c, err := dying.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		if _, err := bufio.NewReader(c).ReadBytes('\n'); err == nil {
			send(c, status{7})
		}
	}()
	_, err := StepDown(t.Context(), dir, "x", "A", 0)
	var lost *ConnectionLostError
	if !errors.As(err, &lost) || lost.Token != 7 || !strings.Contains(err.Error(), "the connection failed before its answer") {
		t.Errorf("got %v", err)
	}
}

// TestInvalidRequests: invalid and incomplete requests are ignored, and do not delay Close.
func TestInvalidRequests(t *testing.T) {
	dir := newFolder(t)
	f := &fakeLeader{session: "A", token: 7}
	l := listen(t, dir, "x", f)
	connect := func(text string) net.Conn {
		c, err := net.Dial("unix", l.socket.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		if _, err := c.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, text := range []string{
		"step down\n", "{}\n", `{"name":"y","session":"A"}` + "\n", `{"name":"x","session":"A","cooldown_ns":-1}` + "\n",
		`{"name":"` + strings.Repeat("x", maxLine) + "\n",
	} {
		c := connect(text)
		c.SetReadDeadline(time.Now().Add(testTimeout))
		// Closing a connection with unread data resets it on some systems.
		if n, err := c.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%.40q: %d, %v", text, n, err)
		}
	}
	connect("")
	connect(`{"name":`)
	began := time.Now()
	l.Close()
	if took := time.Since(began); took >= ResponseTimeout || f.calls() > 0 {
		t.Errorf("closing took %v; StepDown was called %d times", took, f.calls())
	}
}

// TestCloseDuringHandover: Close waits for a handover that ends soon, and abandons one that does not.
func TestCloseDuringHandover(t *testing.T) {
	for _, quick := range []bool{true, false} {
		dir := newFolder(t)
		begun, over := make(chan struct{}), make(chan struct{})
		l := listen(t, dir, "x", &fakeLeader{session: "A", token: 7, handover: func(ctx context.Context) error {
			close(begun)
			select {
			case <-over:
				return nil
			case <-ctx.Done():
				return errors.New("the handover continues")
			}
		}})
		answer := make(chan error, 1)
		go func() {
			_, err := StepDown(context.Background(), dir, "x", "A", 0)
			answer <- err
		}()
		<-begun
		if quick {
			close(over)
		}
		l.Close()
		if err := <-answer; (err == nil) != quick {
			t.Errorf("quick %v: %v", quick, err)
		}
	}
}

// TestRemoveStaleSockets: sockets of killed processes are removed, and no other files.
func TestRemoveStaleSockets(t *testing.T) {
	dir := newFolder(t)
	if err := prepare(dir); err != nil {
		t.Fatal(err)
	}
	age := func(path string) {
		old := time.Now().Add(-time.Hour)
		if err := os.Chtimes(path, old, old); err != nil {
			t.Fatal(err)
		}
	}
	dead := func(label string) string {
		l := listenRaw(t, dir, "x", label)
		l.SetUnlinkOnClose(false)
		l.Close()
		return l.Addr().String()
	}
	old, young := dead("old"), dead("young")
	socket := listenRaw(t, dir, "x", "live")
	live := socket.Addr().String()
	// Other programs may use the folder too, such as /run/user/1000.
	notes, others := filepath.Join(dir, "notes"), filepath.Join(dir, "database.sock")
	for _, path := range []string{notes, others} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		age(path)
	}
	age(old)
	age(live)
	listen(t, dir, "y", &fakeLeader{})
	for path, want := range map[string]bool{old: false, young: true, live: true, notes: true, others: true} {
		if _, err := os.Lstat(path); (err == nil) != want {
			t.Errorf("%s: %v, want it to exist: %v", path, err, want)
		}
	}
	probe, err := socket.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer probe.Close()
	probe.SetReadDeadline(time.Now().Add(testTimeout))
	if _, err := probe.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection to the live socket is still open")
	}
}

func TestLongFolder(t *testing.T) {
	dir := newFolder(t) + strings.Repeat("x", maxSocketPath)
	if _, err := Listen(dir, "x", &fakeLeader{}); err == nil || !strings.Contains(err.Error(), "choose a shorter folder in SIMBA_RUNTIME_DIR") {
		t.Errorf("got %v", err)
	}
}

func TestFolder(t *testing.T) {
	t.Setenv(FolderVar, "/somewhere")
	if got := Folder(); got != "/somewhere" {
		t.Errorf("got %s", got)
	}
	t.Setenv(FolderVar, "")
	if got := Folder(); !filepath.IsAbs(got) || len(got) > maxSocketPath/2 {
		t.Errorf("got %s", got)
	}
}
