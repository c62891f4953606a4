-- The functions. A migration replaces each one that differs. Older programs keep calling them, so their
-- arguments and results never change: add a function instead, and raise the revision in schema.go.
--
-- Locks. All transactions lock rows in the same order, which prevents deadlocks: first leases by name, and then sessions by
-- id. So the names in arguments are sorted, and no function waits for a lease after it has locked a session.
--
-- Names. The column session.names has the name of each lease whose row names the session, and may have more. It is NULL if
-- they are more than 256. So a renewal finds the leases without an index, and every update of a lease is a HOT update.
-- The latest names may still be in the table journal; see journal.sql.
--
-- Settings. The functions that clients call set the search path, and make the planner use the indexes of small tables too,
-- because they may grow before the next plan. Without jit = off, the server would compile the plans that cannot use an
-- index. Without force_generic_plan, it would make a new plan for each array. The functions that only other functions call run with these settings.

-- guard begins each function whose result a client relies on. lease_release does not even wait for the disk: if a crash undoes a
-- release, the next renewal lists the lease, and the client releases it again. guard refuses any isolation level except READ
-- COMMITTED, because a statement after a lock must see what was committed while the function waited for
-- the lock. It turns synchronous_commit on, because the result must survive a crash and a failover.
CREATE OR REPLACE FUNCTION {{schema}}.guard() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF current_setting('transaction_isolation') <> 'read committed' THEN
		RAISE EXCEPTION 'the transaction is %; it must be read committed', current_setting('transaction_isolation')
			USING HINT = 'Set default_transaction_isolation for the connection, the role or the database.',
				ERRCODE = 'invalid_transaction_state';
	END IF;
	IF current_setting('synchronous_commit') IN ('off', 'local') THEN
		PERFORM set_config('synchronous_commit', 'on', true);
	END IF;
END $$;

-- session_open creates a session. It also deletes some expired sessions: those whose leases no client
-- wants would otherwise stay in the table. It looks at the 64 ids after the new one, and continues with
-- the first id after the last. Ids are random, so these are a random sample.
CREATE OR REPLACE FUNCTION {{schema}}.session_open(p_id text, p_lease bigint, p_label text) RETURNS void LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	expired text[];
BEGIN
	PERFORM {{schema}}.guard();
	SELECT array_agg(id) INTO expired
	FROM ((SELECT id, expires_at FROM {{schema}}.session WHERE id > p_id ORDER BY id LIMIT 64)
		UNION ALL (SELECT id, expires_at FROM {{schema}}.session WHERE id < p_id ORDER BY id LIMIT 64) LIMIT 64) s
	WHERE expires_at <= clock_timestamp();
	IF expired IS NOT NULL THEN
		DELETE FROM {{schema}}.session s
		USING (SELECT id FROM {{schema}}.session WHERE id = ANY (expired) AND expires_at <= clock_timestamp()
			FOR UPDATE SKIP LOCKED) d
		WHERE s.id = d.id;
	END IF;
	INSERT INTO {{schema}}.session (id, label, lease, expires_at)
	VALUES (p_id, p_label, p_lease, clock_timestamp() + p_lease * interval '1 microsecond');
END $$;

-- session_remaining returns the remaining time of a session in microseconds. This is never more than the
-- lease: if expires_at is later than that, the clock has been set back since the last renewal.
CREATE OR REPLACE FUNCTION {{schema}}.session_remaining(p_expires_at timestamptz, p_lease bigint, p_now timestamptz)
RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
	SELECT least(p_lease, (extract(epoch FROM p_expires_at - p_now) * 1000000)::bigint)
$$;

-- session_renew renews a session. It returns no row for a session that has ended.
--
-- The revision in its result is a hash of the stored revision, the server's start time, and the list of leases. For a session
-- with more than 256 leases, it is without the list. Then the stored revision alone is not sufficient: after a crash or a
-- failover that lost commits, it may be one that the client knows, although the session has other leases than the client
-- believes. But then the start time has changed.
CREATE OR REPLACE FUNCTION {{schema}}.session_renew(p_id text, p_known bigint, p_full boolean)
RETURNS TABLE (remaining bigint, revision bigint, complete boolean, names text[], tokens bigint[]) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	s record;
	t timestamptz;
BEGIN
	PERFORM {{schema}}.guard();
	PERFORM {{schema}}.session_settle(p_id);
	SELECT lease, expires_at, revision, names INTO s FROM {{schema}}.session WHERE id = p_id;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	t := clock_timestamp(); -- after the lock, because waiting for it takes time
	IF s.expires_at <= t THEN
		-- Store that the session has expired, so that a clock that is set back later cannot revive it.
		UPDATE {{schema}}.session SET expires_at = 'epoch' WHERE id = p_id;
		RETURN;
	END IF;
	remaining := s.lease;
	-- If the clock was ahead at the last renewal, this sets an earlier time. Otherwise expires_at is never
	-- earlier than an answer has promised before, because t is read while the row is locked.
	UPDATE {{schema}}.session SET expires_at = t + s.lease * interval '1 microsecond' WHERE id = p_id;
	IF s.names IS NOT NULL THEN
		SELECT array_agg(l.name ORDER BY l.name), array_agg(l.token ORDER BY l.name) INTO names, tokens
		FROM {{schema}}.lease l WHERE l.name = ANY (s.names) AND l.session = p_id AND NOT l.free;
	END IF;
	revision := greatest(1, 9223372036854775807 & hashtextextended(
		concat_ws(' ', s.revision, extract(epoch FROM pg_postmaster_start_time()), names, tokens), 0));
	complete := p_full OR p_known <> revision;
	IF NOT complete THEN
		names := NULL; tokens := NULL;
	ELSIF s.names IS NULL THEN
		SELECT array_agg(l.name), array_agg(l.token) INTO names, tokens
		FROM {{schema}}.lease l WHERE l.session = p_id AND NOT l.free;
		IF coalesce(cardinality(names), 0) <= 256 THEN
			PERFORM {{schema}}.session_prune(p_id, ARRAY(SELECT l.name FROM {{schema}}.lease l WHERE l.session = p_id));
		END IF;
	END IF;
	RETURN NEXT;
END $$;

-- session_close ends a session. names has the names of its leases, or is NULL if there are more than 256. queued has those
-- of them that other sessions wait for; the caller must then call lease_pass_on. queued is complete, because a session that
-- begins to wait for a lease locks the owner's row against deletion.
CREATE OR REPLACE FUNCTION {{schema}}.session_close(p_id text, OUT names text[], OUT queued text[]) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	listed text[];
BEGIN
	PERFORM FROM {{schema}}.session s WHERE s.id = p_id FOR UPDATE; -- a weaker lock first could cause a deadlock
	PERFORM {{schema}}.session_settle(p_id);
	DELETE FROM {{schema}}.session s WHERE s.id = p_id RETURNING s.names INTO listed;
	IF NOT FOUND THEN
		names := '{}';
	ELSIF listed IS NULL THEN
		queued := ARRAY(SELECT l.name FROM {{schema}}.lease l
			WHERE l.session = p_id AND NOT l.free AND l.queue IS NOT NULL ORDER BY l.name);
	ELSE
		SELECT coalesce(array_agg(l.name), '{}'), array_agg(l.name ORDER BY l.name) FILTER (WHERE l.queue IS NOT NULL) INTO names, queued
		FROM {{schema}}.lease l WHERE l.name = ANY (listed) AND l.session = p_id AND NOT l.free;
	END IF;
END $$;

-- session_check deletes the sessions that have expired, so that other sessions can acquire their leases. A session that
-- has more time left than its lease was renewed while the clock was ahead; session_check corrects that, because the
-- session's process may have died. It waits for renewals that are not committed yet.
CREATE OR REPLACE FUNCTION {{schema}}.session_check(p_ids text[]) RETURNS void LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	v_id text;
BEGIN
	PERFORM {{schema}}.guard();
	FOR v_id IN SELECT DISTINCT i.id FROM unnest(p_ids) i(id) ORDER BY i.id LOOP
		DELETE FROM {{schema}}.session WHERE id = v_id AND expires_at <= clock_timestamp();
	END LOOP;
	-- Not in the same loop: lease_acquire may lock a session against deletion, and then wait for one that is updated here.
	FOR v_id IN SELECT DISTINCT i.id FROM unnest(p_ids) i(id) ORDER BY i.id LOOP
		UPDATE {{schema}}.session SET expires_at = clock_timestamp() + lease * interval '1 microsecond'
		WHERE id = v_id AND expires_at > clock_timestamp() + lease * interval '1 microsecond';
	END LOOP;
END $$;

-- session_alive returns whether a session is alive. If it has expired, the function sets expires_at to
-- 'epoch', so that the session stays expired if the clock is set back later. Before that, it waits for a
-- renewal that began in time and is not committed yet, because that may still extend the session.
CREATE OR REPLACE FUNCTION {{schema}}.session_alive(p_id text) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	alive boolean;
BEGIN
	SELECT expires_at > clock_timestamp() INTO alive FROM {{schema}}.session WHERE id = p_id;
	IF NOT alive THEN
		UPDATE {{schema}}.session SET expires_at = CASE WHEN expires_at > clock_timestamp() THEN expires_at ELSE 'epoch' END
		WHERE id = p_id RETURNING expires_at > clock_timestamp() INTO alive;
	END IF;
	RETURN coalesce(alive, false);
END $$;

-- session_add records that a session has taken leases from their owner, and returns whether it is alive.
CREATE OR REPLACE FUNCTION {{schema}}.session_add(p_id text, p_names text[]) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	PERFORM {{schema}}.session_change(p_id, p_names, NULL, NULL, false); -- the next renewal counts the leases
	RETURN {{schema}}.session_alive(p_id);
END $$;

-- session_names removes the session from the rows of leases that it has released, and returns the names that its own row
-- must still list. p_names has all names that it may have to list. The caller has locked the session. So no call of the
-- session can acquire a lease that it did not own last, and session_names skips the other ones if they are locked.
CREATE OR REPLACE FUNCTION {{schema}}.session_names(p_id text, p_names text[]) RETURNS text[] LANGUAGE plpgsql AS $$
BEGIN
	UPDATE {{schema}}.lease l SET session = NULL FROM (
		SELECT f.name FROM {{schema}}.lease f WHERE f.name = ANY (p_names) AND f.session = p_id AND f.free
		FOR NO KEY UPDATE SKIP LOCKED
	) f WHERE l.name = f.name;
	RETURN ARRAY(SELECT l.name FROM {{schema}}.lease l WHERE l.name = ANY (p_names) AND l.session = p_id);
END $$;

-- session_prune stores the result of session_names in the session's row.
CREATE OR REPLACE FUNCTION {{schema}}.session_prune(p_id text, p_names text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	listed text[] := {{schema}}.session_names(p_id, p_names);
BEGIN
	UPDATE {{schema}}.session SET held = NULL, names = listed WHERE id = p_id;
END $$;

-- session_lock locks sessions against deletion. It returns whether all of them still exist.
CREATE OR REPLACE FUNCTION {{schema}}.session_lock(p_ids text[]) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	v_id text;
BEGIN
	FOR v_id IN SELECT DISTINCT i.id FROM unnest(p_ids) i(id) ORDER BY i.id LOOP
		PERFORM FROM {{schema}}.session WHERE id = v_id FOR KEY SHARE;
		IF NOT FOUND THEN
			RETURN false;
		END IF;
	END LOOP;
	RETURN true;
END $$;

-- lease_acquire tries to acquire leases. With p_all it acquires all of them or none. With p_queue the session waits in the
-- queues of the names that other sessions hold; without it, the session leaves these queues.
--
-- The result has a row for each name. Its state is one of these:
--   won      the session owns the lease
--   held     another session owns the lease
--   queued   another session owns the lease, and this session waits in the queue
--   free     the lease is free, but the session cannot get all names
--   expired  the owner has probably expired; the caller calls session_check and tries again
--   vacant   no session owns the lease, but some wait for it; the caller calls lease_pass_on and tries again
-- The last row has no name. Its state is alive or expired, or again if the caller must try again. Its token is the number of
-- the answer, or NULL; see session_track.
--
-- The function locks a lease of another session only to change its queue.
CREATE OR REPLACE FUNCTION {{schema}}.lease_acquire(p_session text, p_names text[], p_all boolean, p_queue boolean)
RETURNS TABLE (name text, state text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	clock    bigint := greatest(0, extract(epoch FROM clock_timestamp()) * 1000000); -- the minimum of a new token
	may_take boolean := true;
	added    text[];       -- names that the session has acquired, and did not own last
	owners   text[];       -- owners of the names that the session waits for
	held     integer := 0; -- with tokens, the change of the session's leases; see session_change
	tokens   numeric := 0;
	created  integer := 0; -- how many rows were added to the table of leases
	v_name   text;
	r        record;
BEGIN
	PERFORM {{schema}}.guard();
	IF p_all AND cardinality(p_names) > 1 THEN
		may_take := {{schema}}.lease_all_free(p_session, p_names);
		IF may_take THEN
			-- One name after the other: a new row is locked as soon as it is inserted.
			FOREACH v_name IN ARRAY p_names LOOP
				LOOP
					PERFORM FROM {{schema}}.lease l WHERE l.name = v_name FOR NO KEY UPDATE;
					EXIT WHEN FOUND;
					INSERT INTO {{schema}}.lease (name, token) VALUES (v_name, 0) ON CONFLICT DO NOTHING;
					created := created + 1;
				END LOOP;
			END LOOP;
			may_take := {{schema}}.lease_all_free(p_session, p_names); -- another session may have been faster
		END IF;
	END IF;

	FOREACH v_name IN ARRAY p_names LOOP
		name := v_name; holder := NULL; label := NULL; remaining := 0;
		LOOP
			IF may_take THEN -- most leases are free, and the same session owned them last
				UPDATE {{schema}}.lease l SET free = false, token = greatest(l.token + 1, clock)
				WHERE l.name = v_name AND l.session = p_session AND l.free AND l.queue IS NULL RETURNING l.token INTO token;
				IF FOUND THEN
					state := 'won'; held := held + 1; tokens := tokens + token;
					EXIT;
				END IF;
			END IF;

			SELECT l.token, l.free, cardinality(l.queue) AS waiting, coalesce(p_session = ANY (l.queue), false) AS waits,
				s.id AS owner, s.label, {{schema}}.session_remaining(s.expires_at, s.lease, clock_timestamp()) AS remaining,
				s.expires_at > clock_timestamp() + s.lease * interval '1 microsecond' AS too_long
			INTO r FROM {{schema}}.lease l LEFT JOIN {{schema}}.session s ON s.id = l.session AND NOT l.free WHERE l.name = v_name;
			token := r.token;
			IF r.owner = p_session THEN
				-- This lock is written to the log, so the commit waits until the disk has the release that gave the lease to
				-- this session; see lease_pass_on.
				PERFORM FROM {{schema}}.lease l WHERE l.name = v_name AND l.session = p_session AND NOT l.free FOR NO KEY UPDATE;
				CONTINUE WHEN NOT FOUND;
				state := 'won';
				EXIT;
			ELSIF r.remaining <= 0 OR r.too_long THEN
				state := 'expired'; holder := r.owner;
				EXIT;
			ELSIF r.owner IS NOT NULL THEN
				CONTINUE WHEN r.waits <> p_queue AND NOT {{schema}}.lease_wait(v_name, r.owner, p_session, p_queue);
				state := 'held'; holder := r.owner; label := r.label; remaining := r.remaining;
				IF p_queue THEN
					state := 'queued';
					owners := owners || r.owner;
				END IF;
				EXIT;
			ELSIF r.waiting > 0 THEN
				state := 'vacant';
				EXIT;
			ELSIF NOT may_take THEN
				state := 'free';
				EXIT;
			ELSIF r.token IS NULL THEN
				INSERT INTO {{schema}}.lease (name, token) VALUES (v_name, 0) ON CONFLICT DO NOTHING;
				created := created + 1;
			END IF;
			-- The lease is still free if its token is the same. The token 0 is that of a new row; the next one must be above
			-- those of all removed rows.
			UPDATE {{schema}}.lease l SET session = p_session, free = false, token = greatest(l.token + 1, clock,
				CASE WHEN l.token = 0 THEN (SELECT f.token + 1 FROM {{schema}}.forgotten f) END)
			WHERE l.name = v_name AND l.token = coalesce(r.token, 0) AND l.queue IS NULL RETURNING l.token INTO token;
			IF FOUND THEN
				state := 'won'; held := held + 1; tokens := tokens + token;
				added := added || v_name;
				EXIT;
			END IF;
		END LOOP;
		IF token >= 9007199254740992 THEN
			PERFORM {{schema}}.token_too_large(v_name, token);
		END IF;
		RETURN NEXT;
	END LOOP;

	IF random() * 500 < created THEN -- so two rows are checked for each new one
		PERFORM {{schema}}.lease_forget(greatest(1000, 2 * created));
	END IF;
	name := NULL; state := 'alive'; token := NULL;
	-- Together with the session itself, which is updated below: session_check may be deleting that one and an owner.
	IF owners IS NOT NULL AND NOT {{schema}}.session_lock(owners || p_session) THEN
		state := 'again'; -- an owner has closed its session, and may not have seen this session in the queue
	END IF;
	-- If the session has ended, the leases that it has acquired in this call are free.
	SELECT s.expires_at > clock_timestamp() AS alive, s.names IS NULL AS has_many INTO r FROM {{schema}}.session s WHERE s.id = p_session;
	IF added IS NOT NULL OR r.has_many THEN
		token := {{schema}}.session_change(p_session, added, held, tokens, true);
		r.alive := {{schema}}.session_alive(p_session);
	ELSIF NOT r.alive THEN
		r.alive := {{schema}}.session_alive(p_session);
	END IF;
	IF r.alive IS NOT TRUE THEN
		state := 'expired';
	END IF;
	RETURN NEXT;
END $$;

-- lease_all_free returns whether a session can acquire all of the names, or owns them already.
CREATE OR REPLACE FUNCTION {{schema}}.lease_all_free(p_session text, p_names text[]) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN NOT EXISTS (
		SELECT FROM {{schema}}.lease l LEFT JOIN {{schema}}.session s ON s.id = l.session AND NOT l.free
		WHERE l.name = ANY (p_names) AND s.id IS DISTINCT FROM p_session AND (s.id IS NOT NULL OR l.queue IS NOT NULL));
END $$;

-- token_too_large fails: a floating-point number can hold every token below 2^53.
CREATE OR REPLACE FUNCTION {{schema}}.token_too_large(p_name text, p_token bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	RAISE EXCEPTION 'the next token of "%" would be %, and 9007199254740991 is the greatest', p_name, p_token
		USING HINT = 'The clock of the server is, or was, far in the future.';
END $$;

-- queue_prune returns a queue without the sessions that have ended.
CREATE OR REPLACE FUNCTION {{schema}}.queue_prune(p_queue text[]) RETURNS text[] LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT array_agg(q.id ORDER BY q.place) FROM unnest(p_queue) WITH ORDINALITY q(id, place)
		WHERE EXISTS (SELECT FROM {{schema}}.session s WHERE s.id = q.id AND s.expires_at > clock_timestamp()));
END $$;

-- lease_wait puts a session into the queue of a lease, or removes it. It returns false, and changes nothing, if p_owner does
-- not own the lease any more.
CREATE OR REPLACE FUNCTION {{schema}}.lease_wait(p_name text, p_owner text, p_session text, p_waits boolean) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	waiting integer;
BEGIN
	UPDATE {{schema}}.lease
	SET queue = CASE WHEN NOT p_waits THEN nullif(array_remove(queue, p_session), '{}')
		WHEN p_session = ANY (queue) THEN queue -- an overlapping call of the session has added it
		ELSE queue || p_session END
	WHERE name = p_name AND session = p_owner AND NOT free RETURNING cardinality(queue) INTO waiting;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	IF p_waits AND waiting > 16 AND random() * waiting < 4 THEN -- see session_change
		UPDATE {{schema}}.lease SET queue = {{schema}}.queue_prune(queue) WHERE name = p_name;
	END IF;
	RETURN true;
END $$;

-- lease_release releases the leases that the session owns with exactly these tokens. names has their names. If sessions wait
-- for some of them, owners has the new owner of each name, or NULL for a name that is free.
--
-- The session also leaves the queue. Before revision 4, it could get two places there.
CREATE OR REPLACE FUNCTION {{schema}}.lease_release(p_session text, p_names text[], p_tokens bigint[], OUT names text[], OUT owners text[])
LANGUAGE plpgsql SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	r        record;
	tokens   numeric := 0;
	pass_on  boolean := false;
	has_many boolean := false; -- the session has more than 256 names
BEGIN
	names := '{}';
	FOR i IN 1 .. cardinality(p_names) LOOP
		UPDATE {{schema}}.lease l SET free = true, session = CASE WHEN s.names IS NOT NULL THEN s.id END,
			queue = CASE WHEN p_session = ANY (l.queue) THEN nullif(array_remove(l.queue, p_session), '{}') ELSE l.queue END
		FROM {{schema}}.session s
		WHERE l.name = p_names[i] AND l.session = p_session AND l.token = p_tokens[i] AND NOT l.free AND s.id = p_session
		RETURNING l.queue IS NOT NULL AS has_queue, s.names IS NULL AS has_many INTO r;
		IF FOUND THEN
			names := names || p_names[i]; tokens := tokens + p_tokens[i];
			pass_on := pass_on OR r.has_queue;
			has_many := r.has_many;
		END IF;
	END LOOP;
	PERFORM set_config('synchronous_commit', 'off', true);
	IF pass_on THEN
		owners := {{schema}}.lease_pass_on(names, p_session);
	END IF;
	IF has_many THEN
		PERFORM {{schema}}.session_change(p_session, NULL, -cardinality(names), -tokens, false);
	END IF;
END $$;

-- lease_pass_on gives each vacant lease to the first session in its queue that is alive. It returns the new owner for each
-- name, or NULL if there is none. It notifies only the new owners and observers. It also locks the session p_session, which
-- the caller may change next; it may be NULL.
--
-- It does not wait for the disk, because the server commits transactions that notify one at a time. The new owner relies on
-- the lease only after a call of lease_acquire or session_renew, which write, and so wait until everything before is on disk.
CREATE OR REPLACE FUNCTION {{schema}}.lease_pass_on(p_names text[], p_session text) RETURNS text[] LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	clock   bigint := greatest(0, extract(epoch FROM clock_timestamp()) * 1000000);
	owners  text[] := array_fill(NULL::text, ARRAY[cardinality(p_names)]);
	waiting text[];
	place   integer; -- in the queue
	owner   text;
	token   bigint;
	tokens  bigint[];
BEGIN
	PERFORM set_config('synchronous_commit', 'off', true);
	FOR i IN 1 .. cardinality(p_names) LOOP
		PERFORM FROM {{schema}}.lease l WHERE l.name = p_names[i] FOR NO KEY UPDATE;
		SELECT l.queue INTO waiting FROM {{schema}}.lease l
		WHERE l.name = p_names[i] AND (l.free OR NOT EXISTS (SELECT FROM {{schema}}.session s WHERE s.id = l.session));
		CONTINUE WHEN waiting IS NULL;
		place := 0;
		LOOP
			place := place + 1;
			owner := waiting[place]; -- NULL after the end of the queue
			EXIT WHEN owner IS NULL OR EXISTS (SELECT FROM {{schema}}.session s WHERE s.id = owner AND s.expires_at > clock_timestamp());
		END LOOP;
		UPDATE {{schema}}.lease l SET session = owner, free = owner IS NULL, queue = nullif(waiting[place + 1:], '{}'),
			token = greatest(l.token + 1, clock)
		WHERE l.name = p_names[i] RETURNING l.token INTO token;
		IF token >= 9007199254740992 THEN
			PERFORM {{schema}}.token_too_large(p_names[i], token);
		END IF;
		owners[i] := owner; tokens[i] := token;
	END LOOP;
	PERFORM FROM {{schema}}.session s WHERE s.id = ANY (owners || p_session) ORDER BY s.id FOR NO KEY UPDATE;
	FOR i IN 1 .. cardinality(p_names) LOOP
		IF owners[i] IS NOT NULL AND NOT {{schema}}.session_alive(owners[i]) THEN
			owners[i] := NULL; -- it has ended meanwhile, so the lease is vacant again
		END IF;
		IF owners[i] IS NOT NULL THEN
			PERFORM {{schema}}.session_change(owners[i], p_names[i:i], 1, tokens[i], false);
			IF pg_notification_queue_usage() < 0.9 THEN -- a full queue would make the commit fail
				PERFORM pg_notify('simba_' || owners[i], p_names[i]), pg_notify('{{observers}}', p_names[i]);
			END IF;
		END IF;
	END LOOP;
	RETURN owners;
END $$;

-- lease_forget removes the rows of free names among the next p_limit names. It does not wait for locks, and does nothing if
-- another session is removing rows. It begins a new round only when the server can drop the rows that the last one has
-- removed, because each round would read them again.
CREATE OR REPLACE FUNCTION {{schema}}.lease_forget(p_limit integer) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	last    text;
	checked text[];
	locked  text[];
	removed bigint;
	writer  xid;
BEGIN
	SELECT f.name, f.xmin INTO last, writer FROM {{schema}}.forgotten f FOR UPDATE SKIP LOCKED;
	IF NOT FOUND OR last = '' AND {{schema}}.snapshot_precedes(writer) THEN
		RETURN;
	END IF;
	IF last = '' AND {{schema}}.journal_allowed() THEN -- the entries of sessions that have expired
		DELETE FROM {{schema}}.journal j WHERE NOT EXISTS (SELECT FROM {{schema}}.session s WHERE s.id = j.session);
	END IF;
	checked := ARRAY(SELECT l.name FROM {{schema}}.lease l WHERE l.name > last ORDER BY l.name LIMIT p_limit);
	locked := ARRAY(SELECT l.name FROM {{schema}}.lease l
		WHERE l.name = ANY (checked) AND l.queue IS NULL
			AND (l.free OR NOT EXISTS (SELECT FROM {{schema}}.session s WHERE s.id = l.session))
		FOR UPDATE OF l SKIP LOCKED);
	-- This is a separate statement, because a lease may have been acquired just before it was locked.
	WITH d AS (
		DELETE FROM {{schema}}.lease l
		WHERE l.name = ANY (locked) AND l.queue IS NULL
			AND (l.free OR NOT EXISTS (SELECT FROM {{schema}}.session s WHERE s.id = l.session))
		RETURNING l.token
	) SELECT max(d.token) INTO removed FROM d;
	UPDATE {{schema}}.forgotten f SET token = greatest(f.token, removed),
		name = CASE WHEN cardinality(checked) = p_limit THEN checked[p_limit] ELSE '' END;
END $$;

-- lease_look returns the state of leases: a row for each name that has one in the table. The holder is NULL if the lease is free.
CREATE OR REPLACE FUNCTION {{schema}}.lease_look(p_names text[])
RETURNS TABLE (name text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY SELECT l.name, l.token, s.id, s.label,
		coalesce({{schema}}.session_remaining(s.expires_at, s.lease, clock_timestamp()), 0)
	FROM unnest(p_names) n(name) JOIN {{schema}}.lease l ON l.name = n.name
		LEFT JOIN {{schema}}.session s ON s.id = l.session AND NOT l.free AND s.expires_at > clock_timestamp();
END $$;

-- lease_held returns a row for each lease that is held, in the order of names.
CREATE OR REPLACE FUNCTION {{schema}}.lease_held()
RETURNS TABLE (name text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY SELECT l.name, l.token, s.id, s.label,
		coalesce({{schema}}.session_remaining(s.expires_at, s.lease, clock_timestamp()), 0)
	FROM {{schema}}.session s JOIN {{schema}}.lease l ON l.session = s.id AND NOT l.free
	WHERE s.expires_at > clock_timestamp() ORDER BY l.name;
END $$;
