package etcd

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/simba-go/simba/backend/internal/backoff"
)

// maxTogether is the number of names in one transaction, or in a transaction within one. Clusters allow 128 operations in a transaction together with those
// around it. So a waiting LockAll of more names may hold some of them for a moment.
const maxTogether = 60

// minAttempt is how long a member gets at least to answer a request.
const minAttempt = 500 * time.Millisecond

// attemptContext returns the context of one request. If there are several members, it leaves time for another one to answer.
func (s *Store) attemptContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(s.endpoints) == 1 {
		return ctx, func() {}
	}
	ctx = clientv3.WithRequireLeader(ctx) // a member without a leader returns an error at once
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, max(time.Until(deadline)/4, minAttempt))
	}
	return ctx, func() {}
}

// repeat calls f, which sends a request that is safe to repeat, until it is answered.
func (s *Store) repeat(ctx context.Context, f func() error) error {
	for retries := 0; ; {
		err := f()
		if !unanswered(err) {
			return err
		}
		if retries = backoff.Wait(ctx, retries); ctx.Err() != nil {
			return err
		}
	}
}

// once calls f, which sends one request, with its context. It logs in if that is necessary.
func (s *Store) once(ctx context.Context, f func(ctx context.Context) error) error {
	if s.login == nil {
		return s.send(ctx, f)
	}
	return s.login.do(ctx, func() error { return s.send(ctx, f) })
}

// send is once without a login.
func (s *Store) send(ctx context.Context, f func(ctx context.Context) error) error {
	if s.life.Ended() {
		return ErrClosed
	}
	ctx, cancel := s.attemptContext(ctx)
	defer cancel()
	err := f(localDeadline{ctx})
	if err != nil && len(s.endpoints) > 1 && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.restartWatches()
	}
	return err
}

// localDeadline is a context whose deadline gRPC does not send to the member, which saves a header and a timer for each request. gRPC still
// cancels the request when the context ends, and members have a time limit of their own.
type localDeadline struct{ context.Context }

func (localDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

// maxReads is the number of keys in one request of read.
const maxReads = 100

// read executes read operations, and returns their answers in order, and the header of the last request. The answers have the latest data, but
// may be of different revisions.
func (s *Store) read(ctx context.Context, gets ...clientv3.Op) (answers []*pb.RangeResponse, header *pb.ResponseHeader, err error) {
	for part := range slices.Chunk(gets, maxReads) {
		var resp *clientv3.TxnResponse
		err := s.repeat(ctx, func() error {
			return s.once(ctx, func(ctx context.Context) (err error) {
				resp, err = s.client.Txn(ctx).Then(part...).Commit()
				return err
			})
		})
		if err != nil {
			return nil, nil, err
		}
		header = resp.Header
		s.revision.Store(header.Revision)
		s.term.Store(header.RaftTerm)
		for _, r := range resp.Responses {
			answers = append(answers, r.GetResponseRange())
		}
	}
	return answers, header, nil
}

// step is a part of a transaction, for one name.
type step struct {
	when            []clientv3.Cmp
	then, otherwise []clientv3.Op
	// explains reports whether the answers of otherwise show that a condition in when was false. It is nil if they never do.
	explains func(answers []*pb.ResponseOp) bool
}

// result is the answer to a step. It has the answers of the operations in then if done is true, and of those in otherwise if not.
type result struct {
	done    bool
	answers []*pb.ResponseOp
}

// kvs returns the keys in the answer to a read operation of the step.
func (r result) kvs(i int) []*mvccpb.KeyValue { return r.answers[i].GetResponseRange().Kvs }

// transact executes the steps that build returns in one transaction, and returns their results and the revision of the store. build gets the
// offset for the tokens of leases that the steps grant.
//
// If sess is not nil, the transaction has no effect unless the session is alive: transact then returns ErrExpired. If there was no answer, the
// session must call settle before it relies on what it knows about the names.
func (s *Store) transact(ctx context.Context, sess *session, build func(clockData) []step) (results []result, revision int64, err error) {
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		t, err := s.newTransaction(sess, build)
		if err != nil {
			return nil, 0, err
		}
		if sess != nil && !sess.belongsTo(t.clock) {
			if _, err := sess.readNames(ctx, nil); err != nil { // fails unless the store has recorded a late answer
				return nil, 0, err
			}
			continue
		}
		resp, err := t.execute(ctx)
		if err != nil {
			return nil, 0, err
		}
		results, refused := t.results(resp)
		if !refused {
			return results, resp.Header.Revision, nil
		}
		// One of the common conditions was false, or the only step was refused. The transaction does not read that, because it would make the
		// usual case slower.
		changed, err := t.refresh(ctx)
		if err != nil || !changed && len(t.steps) == 1 {
			return results, resp.Header.Revision, err
		}
	}
}

// transaction is a transaction with the conditions that all of them have.
type transaction struct {
	store *Store
	sess  *session // may be nil
	steps []step
	whole step

	clock    clockState // the offset of tokens must be as the store knows it
	adjusted *clockData // its new value, nil if it stays
	saves    uint64     // the offset of which the transaction writes a copy, or 0
	fence    int64      // the revision of the session's key
	seen     int64      // the latest revision that the session had seen before
}

func (s *Store) newTransaction(sess *session, build func(clockData) []step) (*transaction, error) {
	t := &transaction{store: s, sess: sess, clock: s.tokens.state()}
	clock, changed, err := s.tokens.adjust(t.clock, s.revision.Load())
	if err != nil {
		return nil, err
	}
	if t.clock.Undeclared && sess != nil && sess.withheldTime() == 0 {
		clock.Undeclared, changed = false, true
	}
	t.whole.when = append(t.whole.when, unchanged(s.keys.clock(), t.clock.revision))
	if sess != nil {
		t.fence, t.seen = sess.fence.Load(), sess.seen.Load()
		t.whole.when = append(t.whole.when, unchanged(s.keys.session(sess.id), t.fence))
	}
	if changed {
		t.adjusted = &clock
		t.whole.then = append(t.whole.then, s.putClock(clock))
	}
	if changed || s.tokens.saved.Load() != clock.Offset {
		t.saves = clock.Offset
		t.whole.then = append(t.whole.then, s.saveOffset(clock.Offset))
	}
	t.steps = build(clock)
	if len(t.steps) == 1 { // this is cheaper than a transaction within the transaction
		t.whole.when = append(t.whole.when, t.steps[0].when...)
		t.whole.then = append(t.whole.then, t.steps[0].then...)
		t.whole.otherwise = t.steps[0].otherwise
	} else {
		t.whole.then = append(t.whole.then, nest(t.steps)...)
	}
	if len(t.whole.then)+len(t.whole.otherwise) == 0 {
		// A member answers a transaction without operations from its own data, which may be old. With a
		// read, it asks the leader first.
		t.whole.otherwise = []clientv3.Op{clientv3.OpGet(s.keys.clock(), clientv3.WithCountOnly())}
	}
	return t, nil
}

// nest returns a transaction for each maxTogether steps, which has one for each step.
func nest(steps []step) (parts []clientv3.Op) {
	for part := range slices.Chunk(steps, maxTogether) {
		var nested []clientv3.Op
		for _, st := range part {
			nested = append(nested, clientv3.OpTxn(st.when, st.then, st.otherwise))
		}
		parts = append(parts, clientv3.OpTxn(nil, nested, nil))
	}
	return parts
}

// unchanged returns the condition that a key was last written at a revision, or does not exist if that is 0.
func unchanged(key string, revision int64) clientv3.Cmp {
	condition := clientv3.ModRevision(key)
	c := condition.GetCompare() // clientv3.Compare would copy the condition by reflection
	c.Result, c.TargetUnion = pb.Compare_EQUAL, &pb.Compare_ModRevision{ModRevision: revision}
	return condition
}

func (t *transaction) execute(ctx context.Context) (resp *clientv3.TxnResponse, err error) {
	err = t.store.once(ctx, func(ctx context.Context) (err error) {
		resp, err = t.store.client.Txn(ctx).If(t.whole.when...).Then(t.whole.then...).Else(t.whole.otherwise...).Commit()
		return err
	})
	if err != nil {
		return nil, err
	}
	t.store.revision.Store(resp.Header.Revision)
	if t.sess != nil {
		err = t.sess.observe(t.seen, resp.Header.Revision)
	}
	return resp, err
}

// results returns the results of the steps. refused says that the transaction had no effect, and that the reason is not known.
func (t *transaction) results(resp *clientv3.TxnResponse) (results []result, refused bool) {
	answers := resp.Responses
	if !resp.Succeeded {
		explained := len(t.steps) == 1 && t.steps[0].explains != nil && t.steps[0].explains(answers)
		return []result{{false, answers}}, !explained
	}
	if t.adjusted != nil {
		t.store.tokens.set(*t.adjusted, resp.Header.Revision, t.store.clock.Now())
		answers = answers[1:]
	}
	if t.saves != 0 {
		t.store.tokens.saved.Store(t.saves)
		answers = answers[1:]
	}
	if len(t.steps) == 1 {
		return []result{{true, answers}}, false
	}
	for _, part := range answers {
		for _, r := range part.GetResponseTxn().Responses {
			nested := r.GetResponseTxn()
			results = append(results, result{nested.Succeeded, nested.Responses})
		}
	}
	return results, false
}

// refresh reads the keys of the common conditions, and reports whether one of them has changed. It returns ErrExpired if the session has ended.
func (t *transaction) refresh(ctx context.Context) (changed bool, err error) {
	if t.sess == nil {
		err = t.store.readClock(ctx)
	} else {
		_, err = t.sess.readNames(ctx, nil)
	}
	return t.store.tokens.state().revision != t.clock.revision || t.sess != nil && t.sess.fence.Load() != t.fence, err
}

// modRevision returns the revision at which a key was last written, 0 if it does not exist.
func modRevision(kvs []*mvccpb.KeyValue) int64 {
	if len(kvs) == 0 {
		return 0
	}
	return kvs[0].ModRevision
}
