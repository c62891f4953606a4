package redis

import (
	"fmt"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/durability"
)

// enableAppendOnly names the safe way: a server that starts with appendonly yes ignores its snapshot.
const enableAppendOnly = "run CONFIG SET appendonly yes on the running server, and only then add it to the configuration " +
	"(a restart with the new setting alone loses all data)"

// enableAppendOnlyIfHosted is for services that forbid CONFIG. Some have no append-only file.
const enableAppendOnlyIfHosted = "a hosted Redis may forbid CONFIG: " +
	"turn on AOF persistence in the provider's settings if it has that, or else use a different store"

var errNoAppendOnly = durability.Refusal("Redis has appendonly no", enableAppendOnly+"; "+enableAppendOnlyIfHosted)

// notDurable returns the value of [backend.Grant.NotDurable], by the last reading of INFO.
func (s *Store) notDurable() error {
	if s.acceptsLoss || infoField(s.recentCapacity().info, "aof_enabled") != "0" {
		return nil
	}
	return errNoAppendOnly
}

// undetected describes leases at a server without an identity.
const undetected = "leases: two clients can hold one for up to a lease duration, because with " + detectionParameter + "=optional a server with old data is not recognized"

// crashFinding says what a crash of the server can do. config has its settings, if they can be read.
func crashFinding(info string, config map[string]string, identity identitySource) backend.Finding {
	f := backend.Finding{Check: "crash", Status: backend.Warning, Advice: "set appendonly yes, appendfsync always and no-appendfsync-on-rewrite no, or make jobs safe to repeat"}
	const lost = ", so completed keys can run again and checkpoints can go back"
	var records string
	switch aof := infoField(info, "aof_enabled"); {
	case infoField(info, "aof_last_write_status") == "err", infoField(info, "rdb_last_bgsave_status") == "err":
		f.Status = backend.Problem
		f.Text = "the server could not save its data, and refuses writes by default until it can"
		f.Advice = "look for the reason in the log of the server, such as a full disk"
		return f
	case config[preloadFile] != "":
		records = "all since the backup are lost if the server starts with preload-file again" + lost
		f.Advice = "remove preload-file from the configuration before the next start"
	case aof == "0":
		records = "all since the last snapshot are lost with appendonly no" + lost
		f.Advice = enableAppendOnly + "; set appendfsync always and no-appendfsync-on-rewrite no; " +
			enableAppendOnlyIfHosted + ", or make jobs safe to repeat"
	case aof == "" || config["appendfsync"] == "":
		records = "the latest can be lost unless appendonly is yes and appendfsync is always, which this user cannot read"
	case config["appendfsync"] != "always":
		records = "the latest can be lost with appendfsync " + config["appendfsync"] + lost
	case config["no-appendfsync-on-rewrite"] == "yes":
		records = "the latest can be lost with no-appendfsync-on-rewrite yes" + lost
	default:
		return backend.Finding{Check: "crash", Status: backend.OK, Text: "leases: safe; job records: kept, with appendonly yes and appendfsync always"}
	}
	leases := "leases: safe, because the restarted server withholds grants"
	if identity == noIdentity {
		leases = undetected
	}
	f.Text = leases + "; job records: " + records
	return f
}

// failoverFinding says what a failover can do. replicas is how many replicas must confirm a write.
func failoverFinding(info string, replicas int, identity identitySource) backend.Finding {
	f := backend.Finding{Check: "failover", Status: backend.Warning}
	const records = "job records: the latest can be lost, so completed keys can run again and checkpoints can go back"
	connected := int(infoNumber(info, "connected_slaves"))
	switch {
	case connected < replicas && info != "": // without INFO, the number of replicas is unknown
		f.Status, f.Advice = backend.Problem, "repair the replicas, or lower the parameter replicas"
		f.Text = fmt.Sprintf("%d replicas are connected, and the URL requires %d to confirm each write: no lease can be acquired or renewed", connected, replicas)
	case identity == noIdentity:
		f.Text, f.Advice = undetected+"; "+records, "check fencing tokens and make jobs safe to repeat, unless your provider loses no confirmed write"
	case connected == 0 && replicas == 0:
		f.Status, f.Text = backend.OK, "no replica is connected, so there is no failover that could affect leases or job records"
	case replicas >= connected:
		f.Status, f.Text = backend.OK, fmt.Sprintf("leases: safe; job records: kept, because with replicas=%d every replica confirms each write", replicas)
	default:
		f.Text = fmt.Sprintf("with replicas=%d and %d connected, leases: safe, unless a cut-off master keeps serving clients; %s", replicas, connected, records)
		f.Advice = fmt.Sprintf("put replicas=%d into the URL, or make jobs safe to repeat; writes then stop while a replica is missing", connected)
	}
	return f
}
