// Webhook handles each event once, whichever replica it reaches, and gives a repeated request the
// first answer. Read "Each webhook once" in docs/once.md before you copy it. To try it, send the
// same event to two replicas:
//
//	export SIMBA_STORE="sqlite:$PWD/leases.db"
//	go build ./examples/webhook
//	./webhook -http 127.0.0.1:8081 &
//	./webhook -http 127.0.0.1:8082 &
//	curl -X POST -H 'Idempotency-Key: evt_1' 127.0.0.1:8081
//	curl -X POST -H 'Idempotency-Key: evt_1' 127.0.0.1:8082
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/postgres"
	_ "github.com/simba-go/simba/backend/sqlite"
)

func main() {
	address := flag.String("http", "127.0.0.1:8080", "the address to listen on")
	flag.Parse()
	if err := run(*address); err != nil {
		log.Fatal(err)
	}
}

func run(address string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := simba.Connect(ctx, os.Getenv("SIMBA_STORE"), simba.WithMigration(), simba.WithEnvironment())
	if err != nil {
		return err
	}
	defer client.Close(ctx)

	server := &http.Server{Addr: address, Handler: handler(client, book), ReadTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		signal.Reset(os.Interrupt)                   // a second Ctrl-C does not wait for running work
		return server.Shutdown(context.Background()) // answers the current requests before Close
	}
}

// An answer is the final result of an event. That includes a refusal, such as a declined card.
type answer struct {
	status int
	text   string
}

// A bookFunc does the work for an event. After an error, the next copy of the event tries again.
type bookFunc func(ctx context.Context, event string) (answer, error)

func book(_ context.Context, event string) (answer, error) {
	if strings.HasPrefix(event, "declined") {
		return answer{http.StatusPaymentRequired, "the card was declined"}, nil
	}
	fmt.Println("booked", event)
	return answer{http.StatusOK, "receipt " + rand.Text()[:8]}, nil
}

// handler books an event once, and gives each copy the first answer, even a refusal such as 402.
//
//   - A copy that arrives while the first still runs waits for the result. After 5 s, it gets 409,
//     and the sender tries again later.
//   - If the sender hangs up, or the work takes over 5 s, the work continues for up to 15 s more,
//     because of Drain.
//   - A key that returns with a different body gets 422. If your provider changes a field between
//     copies, leave that field out of the digest.
//   - Only the first request gets an answer of more than 667 bytes, or a refusal of more than 663.
//     Copies get 208.
//   - If the work fails, nothing is recorded, and the next copy runs it again.
//   - If the work ignores its context and hangs, its copies get 409, and other events continue. A
//     watchdog would free the key.
//   - While the store is down, nothing runs, and the sender gets 503.
func handler(client *simba.Client, book bookFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		event := r.Header.Get("Idempotency-Key")
		if event == "" || len(event) > 255 {
			http.Error(w, "want an Idempotency-Key of 1 to 255 bytes", http.StatusBadRequest)
			return
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
		if err != nil {
			http.Error(w, "want a complete body of at most 1 MiB", http.StatusBadRequest)
			return
		}
		digest := fmt.Sprintf("%.16x", sha256.Sum256(body))

		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		time.AfterFunc(5*time.Second, cancel) // ends a wait, while a run has its Drain
		options := simba.OnceOptions{Keep: 72 * time.Hour, Drain: 15 * time.Second}
		var own answer
		result, err := client.OnceValue(ctx, "payments", event, options,
			func(ctx context.Context, _ *simba.Term) (record string, err error) {
				own, err = book(ctx, event)
				return encode(digest, own), err
			})
		firstDigest, first, saved := decode(result.Value)
		_, inProgress := errors.AsType[*simba.HeldError](err)
		switch {
		case result.Ran && (err == nil || errors.Is(err, simba.ErrUnknownOutcome)):
			own.send(w) // final, even if the record is not confirmed
		case err == nil && firstDigest != digest:
			http.Error(w, "the key was used with a different body", http.StatusUnprocessableEntity)
		case err == nil && saved:
			first.send(w)
		case err == nil, errors.Is(err, simba.ErrNoResult):
			http.Error(w, "already handled; the answer was not saved", http.StatusAlreadyReported)
		case inProgress:
			http.Error(w, "the first request still runs", http.StatusConflict)
		default:
			log.Print(err)
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	}
}

func (a answer) send(w http.ResponseWriter) {
	w.WriteHeader(a.status)
	fmt.Fprintln(w, a.text)
}

// encode returns "DIGEST TEXT" for a success, "DIGEST/STATUS TEXT" for a refusal, and only the digest
// if that is too long.
func encode(digest string, a answer) string {
	record := digest + " " + a.text
	if a.status != http.StatusOK {
		record = fmt.Sprintf("%s/%d %s", digest, a.status, a.text)
	}
	if len(record) > simba.MaxResult {
		return digest
	}
	return record
}

func decode(record string) (digest string, a answer, saved bool) {
	head, text, saved := strings.Cut(record, " ")
	digest, code, _ := strings.Cut(head, "/")
	status, _ := strconv.Atoi(code)
	return digest, answer{cmp.Or(status, http.StatusOK), text}, saved
}
