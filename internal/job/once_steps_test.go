package job

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/transcript"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

var (
	keyName, bucketName, _ = locate("job", "abc")

	giveUp    = GiveUp{errors.New("gave up")}
	succeeded = Returned{Record: Completion{AtMilli: 5, By: "me"}}
)

func (s *stage) once(keep time.Duration) *stage {
	return s.start(NewOnce(OnceConfig{
		Env: s.Env, Name: "job", Key: "abc", Keep: keep, Caller: s.caller, KeySink: observe.Discard, Patience: 30 * time.Second, Wall: s.wall,
	}))
}

// skip forgets the transcript so far, which a different test has checked.
func (s *stage) skip() *stage { s.log, s.logged = nil, s.Now(); return s }

func TestOnceRunsOnlyAfterAReadUnderTheKey(t *testing.T) {
	newStage(t).set(keyName, 1, "done 5 web 1").once(0).want("read key bucket; Finished{Record:Completion{AtMilli:5 By:web 1}}; exit")
	newStage(t).set(bucketName, 1, "once x").once(0).want(`read key bucket; Finished{Err:simba: the note of "bucket" is not a list of keys: "once x"}; exit`)
	s := newStage(t).stall("lock key").once(0).set(bucketName, 1, "once ungWv48Bz-pBQUDe")
	s.resume("lock key").want("read key bucket; lock key; read key bucket control; release key; Finished{}; exit")

	s = newStage(t).set(ControlName("job"), 1, `{"pause":{"id":1,"by":"ann","until":1000}}`)
	s.exchanges = true
	s.once(0).want(`read key bucket; lock key; release key; Finished{Err:simba: "job" was paused by "ann"; simba jobs resume ends the pause}; exit`)
	s.wait(time.Second).skip().once(time.Hour).want("read key bucket; lock key; WillExpire{Lifetime:1h0m0s}; Run{Term:key#1}")

	// A read counts only for the term in which it began, and only while that is valid.
	s = newStage(t).stall("read").once(0).next("read").stall("lock key").lose("key")
	s.next("read").want("read key bucket; lock key; read key bucket control; lock key")
	s.resume("lock key").fail("read", errDown).next("read").lose("key").wait(time.Second).want("read key bucket control; lock key; read key bucket control")
	s.fail("read", nil).expire("key").next("read").want("")
	s.resume("read").lose("key").want("lock key; read key bucket control; Run{Term:key#1}")
	s = newStage(t).stall("read").once(0).next("read").skip()
	s.exchanges = true
	s.lose("key").resume("read").want("lock key; Run{Term:key#1}")
}

func TestOnceGivesUp(t *testing.T) {
	newStage(t).fail("read", errDown).once(0).wait(time.Minute).want(`read key bucket; +100ms read key bucket; +200ms read key bucket; +400ms read key bucket; +800ms read key bucket; +1.6s read key bucket; +3.2s read key bucket; +5s read key bucket; Finished{Err:simba: reading the completed keys of "job": down}; exit`)
	s := newStage(t).fail("read", errDown).once(0).wait(10*time.Second).fail("read", nil).stall("lock key").wait(2 * time.Second)
	s.fail("read", errDown).skip().resume("lock key").wait(time.Second).want("read key bucket control; +100ms read key bucket control; +200ms read key bucket control; +400ms read key bucket control")
	s.stall("release key").send(giveUp).wait(time.Minute).want("release key; +5s Finished{Err:gave up}; exit")

	newStage(t).stall("read").once(0).send(giveUp).want("read key bucket; Finished{Err:gave up}; exit")
	newStage(t).stall("lock key").once(0).send(giveUp).want(`read key bucket; lock key; Finished{Err:gave up Last:simba: lease "key" is held by "other" and expires in 0s unless renewed}; exit`)
	s = newStage(t).stall("read").stall("release key").once(0).next("read").skip()
	s.send(giveUp, giveUp).resume("read").resume("release key").want("release key; Finished{Err:gave up}; exit")
	s = newStage(t).stall("lock key").once(0)
	s.stalled["lock key"][0]()
	s.skip().send(giveUp).want(`release key; Finished{Err:gave up Last:simba: lease "key" is held by "other" and expires in 0s unless renewed}; exit`)
	s = newStage(t).stall("lock key").once(0).skip()
	s.joins[keyName].Owner.Tell(session.NotWon{Err: &session.ClosedError{}})
	s.wait(0).want("Finished{Err:simba: the client has stopped}; exit")

	newStage(t).once(0).skip().send(giveUp).send(Returned{Err: errDown}).want("release key; Finished{Err:down}; exit")
	newStage(t).once(0).skip().lose("key").send(succeeded).want(`Finished{Err:simba: the term of "key" with token 1 has ended: TAKEN_OVER}; exit`)
	newStage(t).once(0).skip().send(transcript.Kill{}).want("Finished{Err:simba: the client has stopped}; exit; release key")
	newStage(t).stall("put").once(0).send(succeeded).skip().send(transcript.Kill{}).want("Finished{Err:NOT RECORDED: simba: the client has stopped}; exit; release key; release bucket")
}

func TestOnceKeepsTheKeyWhileItsBucketMayChange(t *testing.T) {
	s := newStage(t).set(bucketName, 4, "once ").once(0).skip().stall("release bucket")
	s.send(succeeded, giveUp).want("lock bucket; put bucket v5 once ungWv48Bz-pBQUDe; release key; release bucket")
	s.resume("release bucket").want("Finished{}; exit")

	failing := func() *stage {
		return newStage(t).once(0).fail("put", errDown).stall("release bucket").send(succeeded).wait(29 * time.Second).skip()
	}
	s = failing()
	s.wait(2 * time.Second).want("+1s release bucket")
	s.resume("release bucket").want("release key; Finished{Err:NOT RECORDED: down}; exit")
	failing().wait(time.Minute).want("+1s release bucket; +5s Finished{Err:NOT RECORDED: down}; exit; release key")
	failing().resume("release bucket").lose("key").wait(time.Minute).want("+1s release bucket; Finished{Err:NOT RECORDED: down}; exit")
	newStage(t).once(0).stall("put").send(succeeded).skip().wait(time.Minute).want("+30s release bucket; release key; Finished{Err:NOT RECORDED: simba: the store did not answer in time}; exit")
	newStage(t).once(0).fail("put", backend.ErrNoNotes).skip().send(succeeded).want("lock bucket; put bucket v1 once ungWv48Bz-pBQUDe; release bucket; release key; Finished{Err:NOT RECORDED: simba: this store keeps no notes with its leases}; exit")
	newStage(t).once(0).stall("put").stall("release key").send(succeeded).skip().wait(29 * time.Second).resume("put").wait(time.Minute).want("+29s release key; release bucket; +5s Finished{}; exit")
}

func TestOnceReadsAnUnconfirmedRecord(t *testing.T) {
	s := newStage(t).set(keyName, 3, "checkpoint ").once(time.Hour).skip()
	s.send(Returned{Record: succeeded.Record, Checkpointed: true}).want("attach v4294967300 done 5 me for 1h0m0s; release key; Finished{Record:Completion{AtMilli:5 By:me}}; exit")
	unconfirmed := func() *stage {
		return newStage(t).once(time.Hour).fail("put", errDown).stall("release key").send(succeeded).skip()
	}
	unconfirmed().set(keyName, 1, "done 5 me").resume("release key").want("read key bucket; Finished{Record:Completion{AtMilli:5 By:me}}; exit")
	unconfirmed().resume("release key").want("read key bucket; Finished{Err:NOT RECORDED: simba: the store does not list this client as the holder}; exit")
	unconfirmed().fail("read", backend.ErrNoExtendedNotes).resume("release key").wait(time.Minute).want("read key bucket; +100ms read key bucket; +200ms read key bucket; +400ms read key bucket; +800ms read key bucket; +1.6s read key bucket; +3.2s read key bucket; +5s read key bucket (4 times); +3.7s Finished{Err:NOT RECORDED: simba: this store does not have extended notes (backend.ExtendedNoteStore)}; exit")
	unconfirmed().wait(time.Minute).want("+35s Finished{Err:NOT RECORDED: simba: the store did not answer in time}; exit")
	unconfirmed().wait(31*time.Second).fail("put", nil).resume("release key").want("+31s Finished{Err:NOT RECORDED: simba: the store did not answer in time}; exit")
}

func TestOnceLocksTheBucketOfABasicStore(t *testing.T) {
	basic := func() *stage { return newStage(t).fail("read", backend.ErrNoExtendedNotes) }
	s := basic().stall("lock bucket")
	s.exchanges = true
	s.once(0).wait(2 * time.Minute).want("read key bucket; lock bucket")
	s.resume("lock bucket").wait(5 * time.Second).want("get bucket; release bucket; lock key; read key bucket control; lock bucket; get bucket; Run{Term:key#1}; release bucket")
	basic().fail("put", errDown).once(0).wait(time.Minute).want(`read key bucket; lock bucket; get bucket; +100ms get bucket; +200ms get bucket; +400ms get bucket; +800ms get bucket; +1.6s get bucket; +3.2s get bucket; +5s get bucket; release bucket; Finished{Err:simba: reading the completed keys of "job": down}; exit`)
	basic().fail("put", backend.ErrNoNotes).once(0).want(`read key bucket; lock bucket; get bucket; release bucket; Finished{Err:simba: reading the completed keys of "job": simba: this store keeps no notes with its leases}; exit`)

	s = basic().stall("put").once(0).next("put").skip()
	s.fail("put", errDown).next("put").expire("key").wait(time.Second).want("")
	s.fail("put", nil).resume("put").lose("key").want("release bucket; lock key; read key bucket control; lock bucket; get bucket; Run{Term:key#1}; release bucket")
	s = basic().stall("put").stall("release key").once(0).next("put").skip()
	s.stalled["put"][0]()
	s.send(giveUp).resume("release key").want("release key; release bucket; Finished{Err:gave up}; exit")
}
