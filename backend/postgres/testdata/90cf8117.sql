-- The output of simba migrate --print at commit 90cf8117, without comments. Do not edit.
BEGIN;
CREATE SCHEMA "simba";
CREATE TABLE "simba".version (version integer NOT NULL);
CREATE TABLE "simba".session (
	id         text COLLATE "C" PRIMARY KEY,
	label      text NOT NULL,
	lease      bigint NOT NULL,
	expires_at timestamptz NOT NULL,
	revision   bigint NOT NULL DEFAULT 1,
	names      text[] COLLATE "C" DEFAULT '{}'
) WITH (fillfactor = 10);
ALTER TABLE "simba".session ADD COLUMN held integer;
ALTER TABLE "simba".session ADD COLUMN token_sum numeric;
ALTER TABLE "simba".session ADD COLUMN answers bigint NOT NULL DEFAULT 0;
ALTER TABLE "simba".session ADD COLUMN journaling boolean NOT NULL DEFAULT false;
CREATE TABLE "simba".journal (
	session   text COLLATE "C",
	answer    bigint,
	names     text[] COLLATE "C",
	held      integer,
	token_sum numeric,
	size      integer NOT NULL,
	PRIMARY KEY (session, answer)
);
CREATE TABLE "simba".lease (
	name    text COLLATE "C" PRIMARY KEY,
	session text COLLATE "C",
	token   bigint NOT NULL
) WITH (fillfactor = 50);
ALTER TABLE "simba".lease ADD COLUMN free boolean NOT NULL DEFAULT false;
ALTER TABLE "simba".lease ADD COLUMN queue text[] COLLATE "C", ALTER COLUMN queue SET STORAGE EXTERNAL;
CREATE TABLE "simba".note (
	name    text COLLATE "C" PRIMARY KEY,
	version bigint NOT NULL,
	note    bytea NOT NULL
) WITH (fillfactor = 50);
ALTER TABLE "simba".note ADD COLUMN expires_at timestamptz;
CREATE INDEX note_expiry ON "simba".note (expires_at) WHERE expires_at IS NOT NULL;
CREATE INDEX note_permanent ON "simba".note (name text_pattern_ops) WHERE expires_at IS NULL;
CREATE TABLE "simba".forgotten (token bigint NOT NULL, name text COLLATE "C" NOT NULL);
INSERT INTO "simba".forgotten SELECT coalesce(max(token), 0), '' FROM "simba".lease;
ALTER TABLE "simba".forgotten ADD COLUMN origin jsonb;
CREATE OR REPLACE FUNCTION "simba".guard() RETURNS void LANGUAGE plpgsql AS $$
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
CREATE OR REPLACE FUNCTION "simba".session_open(p_id text, p_lease bigint, p_label text) RETURNS void LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	expired text[];
BEGIN
	PERFORM "simba".guard();
	SELECT array_agg(id) INTO expired
	FROM ((SELECT id, expires_at FROM "simba".session WHERE id > p_id ORDER BY id LIMIT 64)
		UNION ALL (SELECT id, expires_at FROM "simba".session WHERE id < p_id ORDER BY id LIMIT 64) LIMIT 64) s
	WHERE expires_at <= clock_timestamp();
	IF expired IS NOT NULL THEN
		DELETE FROM "simba".session s
		USING (SELECT id FROM "simba".session WHERE id = ANY (expired) AND expires_at <= clock_timestamp()
			FOR UPDATE SKIP LOCKED) d
		WHERE s.id = d.id;
	END IF;
	INSERT INTO "simba".session (id, label, lease, expires_at)
	VALUES (p_id, p_label, p_lease, clock_timestamp() + p_lease * interval '1 microsecond');
END $$;
CREATE OR REPLACE FUNCTION "simba".session_remaining(p_expires_at timestamptz, p_lease bigint, p_now timestamptz)
RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
	SELECT least(p_lease, (extract(epoch FROM p_expires_at - p_now) * 1000000)::bigint)
$$;
CREATE OR REPLACE FUNCTION "simba".session_renew(p_id text, p_known bigint, p_full boolean)
RETURNS TABLE (remaining bigint, revision bigint, complete boolean, names text[], tokens bigint[]) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	s record;
	t timestamptz;
BEGIN
	PERFORM "simba".guard();
	PERFORM "simba".session_settle(p_id);
	SELECT lease, expires_at, revision, names INTO s FROM "simba".session WHERE id = p_id;
	IF NOT FOUND THEN
		RETURN;
	END IF;
	t := clock_timestamp();
	IF s.expires_at <= t THEN
		UPDATE "simba".session SET expires_at = 'epoch' WHERE id = p_id;
		RETURN;
	END IF;
	remaining := s.lease;
	UPDATE "simba".session SET expires_at = t + s.lease * interval '1 microsecond' WHERE id = p_id;
	IF s.names IS NOT NULL THEN
		SELECT array_agg(l.name ORDER BY l.name), array_agg(l.token ORDER BY l.name) INTO names, tokens
		FROM "simba".lease l WHERE l.name = ANY (s.names) AND l.session = p_id AND NOT l.free;
	END IF;
	revision := greatest(1, 9223372036854775807 & hashtextextended(
		concat_ws(' ', s.revision, extract(epoch FROM pg_postmaster_start_time()), names, tokens), 0));
	complete := p_full OR p_known <> revision;
	IF NOT complete THEN
		names := NULL; tokens := NULL;
	ELSIF s.names IS NULL THEN
		SELECT array_agg(l.name), array_agg(l.token) INTO names, tokens
		FROM "simba".lease l WHERE l.session = p_id AND NOT l.free;
		IF coalesce(cardinality(names), 0) <= 256 THEN
			PERFORM "simba".session_prune(p_id, ARRAY(SELECT l.name FROM "simba".lease l WHERE l.session = p_id));
		END IF;
	END IF;
	RETURN NEXT;
END $$;
CREATE OR REPLACE FUNCTION "simba".session_close(p_id text, OUT names text[], OUT queued text[]) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	listed text[];
BEGIN
	PERFORM FROM "simba".session s WHERE s.id = p_id FOR UPDATE;
	PERFORM "simba".session_settle(p_id);
	DELETE FROM "simba".session s WHERE s.id = p_id RETURNING s.names INTO listed;
	IF NOT FOUND THEN
		names := '{}';
	ELSIF listed IS NULL THEN
		queued := ARRAY(SELECT l.name FROM "simba".lease l
			WHERE l.session = p_id AND NOT l.free AND l.queue IS NOT NULL ORDER BY l.name);
	ELSE
		SELECT coalesce(array_agg(l.name), '{}'), array_agg(l.name ORDER BY l.name) FILTER (WHERE l.queue IS NOT NULL) INTO names, queued
		FROM "simba".lease l WHERE l.name = ANY (listed) AND l.session = p_id AND NOT l.free;
	END IF;
END $$;
CREATE OR REPLACE FUNCTION "simba".session_check(p_ids text[]) RETURNS void LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	v_id text;
BEGIN
	PERFORM "simba".guard();
	FOR v_id IN SELECT DISTINCT i.id FROM unnest(p_ids) i(id) ORDER BY i.id LOOP
		DELETE FROM "simba".session WHERE id = v_id AND expires_at <= clock_timestamp();
	END LOOP;
	FOR v_id IN SELECT DISTINCT i.id FROM unnest(p_ids) i(id) ORDER BY i.id LOOP
		UPDATE "simba".session SET expires_at = clock_timestamp() + lease * interval '1 microsecond'
		WHERE id = v_id AND expires_at > clock_timestamp() + lease * interval '1 microsecond';
	END LOOP;
END $$;
CREATE OR REPLACE FUNCTION "simba".session_alive(p_id text) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	alive boolean;
BEGIN
	SELECT expires_at > clock_timestamp() INTO alive FROM "simba".session WHERE id = p_id;
	IF NOT alive THEN
		UPDATE "simba".session SET expires_at = CASE WHEN expires_at > clock_timestamp() THEN expires_at ELSE 'epoch' END
		WHERE id = p_id RETURNING expires_at > clock_timestamp() INTO alive;
	END IF;
	RETURN coalesce(alive, false);
END $$;
CREATE OR REPLACE FUNCTION "simba".session_add(p_id text, p_names text[]) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	PERFORM "simba".session_change(p_id, p_names, NULL, NULL, false);
	RETURN "simba".session_alive(p_id);
END $$;
CREATE OR REPLACE FUNCTION "simba".session_names(p_id text, p_names text[]) RETURNS text[] LANGUAGE plpgsql AS $$
BEGIN
	UPDATE "simba".lease l SET session = NULL FROM (
		SELECT f.name FROM "simba".lease f WHERE f.name = ANY (p_names) AND f.session = p_id AND f.free
		FOR NO KEY UPDATE SKIP LOCKED
	) f WHERE l.name = f.name;
	RETURN ARRAY(SELECT l.name FROM "simba".lease l WHERE l.name = ANY (p_names) AND l.session = p_id);
END $$;
CREATE OR REPLACE FUNCTION "simba".session_prune(p_id text, p_names text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	listed text[] := "simba".session_names(p_id, p_names);
BEGIN
	UPDATE "simba".session SET held = NULL, names = listed WHERE id = p_id;
END $$;
CREATE OR REPLACE FUNCTION "simba".session_lock(p_ids text[]) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	v_id text;
BEGIN
	FOR v_id IN SELECT DISTINCT i.id FROM unnest(p_ids) i(id) ORDER BY i.id LOOP
		PERFORM FROM "simba".session WHERE id = v_id FOR KEY SHARE;
		IF NOT FOUND THEN
			RETURN false;
		END IF;
	END LOOP;
	RETURN true;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_acquire(p_session text, p_names text[], p_all boolean, p_queue boolean)
RETURNS TABLE (name text, state text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	clock    bigint := greatest(0, extract(epoch FROM clock_timestamp()) * 1000000);
	may_take boolean := true;
	added    text[];
	owners   text[];
	held     integer := 0;
	tokens   numeric := 0;
	created  integer := 0;
	v_name   text;
	r        record;
BEGIN
	PERFORM "simba".guard();
	IF p_all AND cardinality(p_names) > 1 THEN
		may_take := "simba".lease_all_free(p_session, p_names);
		IF may_take THEN
			FOREACH v_name IN ARRAY p_names LOOP
				LOOP
					PERFORM FROM "simba".lease l WHERE l.name = v_name FOR NO KEY UPDATE;
					EXIT WHEN FOUND;
					INSERT INTO "simba".lease (name, token) VALUES (v_name, 0) ON CONFLICT DO NOTHING;
					created := created + 1;
				END LOOP;
			END LOOP;
			may_take := "simba".lease_all_free(p_session, p_names);
		END IF;
	END IF;
	FOREACH v_name IN ARRAY p_names LOOP
		name := v_name; holder := NULL; label := NULL; remaining := 0;
		LOOP
			IF may_take THEN
				UPDATE "simba".lease l SET free = false, token = greatest(l.token + 1, clock)
				WHERE l.name = v_name AND l.session = p_session AND l.free AND l.queue IS NULL RETURNING l.token INTO token;
				IF FOUND THEN
					state := 'won'; held := held + 1; tokens := tokens + token;
					EXIT;
				END IF;
			END IF;
			SELECT l.token, l.free, cardinality(l.queue) AS waiting, coalesce(p_session = ANY (l.queue), false) AS waits,
				s.id AS owner, s.label, "simba".session_remaining(s.expires_at, s.lease, clock_timestamp()) AS remaining,
				s.expires_at > clock_timestamp() + s.lease * interval '1 microsecond' AS too_long
			INTO r FROM "simba".lease l LEFT JOIN "simba".session s ON s.id = l.session AND NOT l.free WHERE l.name = v_name;
			token := r.token;
			IF r.owner = p_session THEN
				PERFORM FROM "simba".lease l WHERE l.name = v_name AND l.session = p_session AND NOT l.free FOR NO KEY UPDATE;
				CONTINUE WHEN NOT FOUND;
				state := 'won';
				EXIT;
			ELSIF r.remaining <= 0 OR r.too_long THEN
				state := 'expired'; holder := r.owner;
				EXIT;
			ELSIF r.owner IS NOT NULL THEN
				CONTINUE WHEN r.waits <> p_queue AND NOT "simba".lease_wait(v_name, r.owner, p_session, p_queue);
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
				INSERT INTO "simba".lease (name, token) VALUES (v_name, 0) ON CONFLICT DO NOTHING;
				created := created + 1;
			END IF;
			UPDATE "simba".lease l SET session = p_session, free = false, token = greatest(l.token + 1, clock,
				CASE WHEN l.token = 0 THEN (SELECT f.token + 1 FROM "simba".forgotten f) END)
			WHERE l.name = v_name AND l.token = coalesce(r.token, 0) AND l.queue IS NULL RETURNING l.token INTO token;
			IF FOUND THEN
				state := 'won'; held := held + 1; tokens := tokens + token;
				added := added || v_name;
				EXIT;
			END IF;
		END LOOP;
		IF token >= 9007199254740992 THEN
			PERFORM "simba".token_too_large(v_name, token);
		END IF;
		RETURN NEXT;
	END LOOP;
	IF random() * 500 < created THEN
		PERFORM "simba".lease_forget(greatest(1000, 2 * created));
	END IF;
	name := NULL; state := 'alive'; token := NULL;
	IF owners IS NOT NULL AND NOT "simba".session_lock(owners || p_session) THEN
		state := 'again';
	END IF;
	SELECT s.expires_at > clock_timestamp() AS alive, s.names IS NULL AS has_many INTO r FROM "simba".session s WHERE s.id = p_session;
	IF added IS NOT NULL OR r.has_many THEN
		token := "simba".session_change(p_session, added, held, tokens, true);
		r.alive := "simba".session_alive(p_session);
	ELSIF NOT r.alive THEN
		r.alive := "simba".session_alive(p_session);
	END IF;
	IF r.alive IS NOT TRUE THEN
		state := 'expired';
	END IF;
	RETURN NEXT;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_all_free(p_session text, p_names text[]) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN NOT EXISTS (
		SELECT FROM "simba".lease l LEFT JOIN "simba".session s ON s.id = l.session AND NOT l.free
		WHERE l.name = ANY (p_names) AND s.id IS DISTINCT FROM p_session AND (s.id IS NOT NULL OR l.queue IS NOT NULL));
END $$;
CREATE OR REPLACE FUNCTION "simba".token_too_large(p_name text, p_token bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	RAISE EXCEPTION 'the next token of "%" would be %, and 9007199254740991 is the greatest', p_name, p_token
		USING HINT = 'The clock of the server is, or was, far in the future.';
END $$;
CREATE OR REPLACE FUNCTION "simba".queue_prune(p_queue text[]) RETURNS text[] LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT array_agg(q.id ORDER BY q.place) FROM unnest(p_queue) WITH ORDINALITY q(id, place)
		WHERE EXISTS (SELECT FROM "simba".session s WHERE s.id = q.id AND s.expires_at > clock_timestamp()));
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_wait(p_name text, p_owner text, p_session text, p_waits boolean) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	waiting integer;
BEGIN
	UPDATE "simba".lease
	SET queue = CASE WHEN NOT p_waits THEN nullif(array_remove(queue, p_session), '{}')
		WHEN p_session = ANY (queue) THEN queue
		ELSE queue || p_session END
	WHERE name = p_name AND session = p_owner AND NOT free RETURNING cardinality(queue) INTO waiting;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	IF p_waits AND waiting > 16 AND random() * waiting < 4 THEN
		UPDATE "simba".lease SET queue = "simba".queue_prune(queue) WHERE name = p_name;
	END IF;
	RETURN true;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_release(p_session text, p_names text[], p_tokens bigint[], OUT names text[], OUT owners text[])
LANGUAGE plpgsql SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	r        record;
	tokens   numeric := 0;
	pass_on  boolean := false;
	has_many boolean := false;
BEGIN
	names := '{}';
	FOR i IN 1 .. cardinality(p_names) LOOP
		UPDATE "simba".lease l SET free = true, session = CASE WHEN s.names IS NOT NULL THEN s.id END,
			queue = CASE WHEN p_session = ANY (l.queue) THEN nullif(array_remove(l.queue, p_session), '{}') ELSE l.queue END
		FROM "simba".session s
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
		owners := "simba".lease_pass_on(names, p_session);
	END IF;
	IF has_many THEN
		PERFORM "simba".session_change(p_session, NULL, -cardinality(names), -tokens, false);
	END IF;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_pass_on(p_names text[], p_session text) RETURNS text[] LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	clock   bigint := greatest(0, extract(epoch FROM clock_timestamp()) * 1000000);
	owners  text[] := array_fill(NULL::text, ARRAY[cardinality(p_names)]);
	waiting text[];
	place   integer;
	owner   text;
	token   bigint;
	tokens  bigint[];
BEGIN
	PERFORM set_config('synchronous_commit', 'off', true);
	FOR i IN 1 .. cardinality(p_names) LOOP
		PERFORM FROM "simba".lease l WHERE l.name = p_names[i] FOR NO KEY UPDATE;
		SELECT l.queue INTO waiting FROM "simba".lease l
		WHERE l.name = p_names[i] AND (l.free OR NOT EXISTS (SELECT FROM "simba".session s WHERE s.id = l.session));
		CONTINUE WHEN waiting IS NULL;
		place := 0;
		LOOP
			place := place + 1;
			owner := waiting[place];
			EXIT WHEN owner IS NULL OR EXISTS (SELECT FROM "simba".session s WHERE s.id = owner AND s.expires_at > clock_timestamp());
		END LOOP;
		UPDATE "simba".lease l SET session = owner, free = owner IS NULL, queue = nullif(waiting[place + 1:], '{}'),
			token = greatest(l.token + 1, clock)
		WHERE l.name = p_names[i] RETURNING l.token INTO token;
		IF token >= 9007199254740992 THEN
			PERFORM "simba".token_too_large(p_names[i], token);
		END IF;
		owners[i] := owner; tokens[i] := token;
	END LOOP;
	PERFORM FROM "simba".session s WHERE s.id = ANY (owners || p_session) ORDER BY s.id FOR NO KEY UPDATE;
	FOR i IN 1 .. cardinality(p_names) LOOP
		IF owners[i] IS NOT NULL AND NOT "simba".session_alive(owners[i]) THEN
			owners[i] := NULL;
		END IF;
		IF owners[i] IS NOT NULL THEN
			PERFORM "simba".session_change(owners[i], p_names[i:i], 1, tokens[i], false);
			IF pg_notification_queue_usage() < 0.9 THEN
				PERFORM pg_notify('simba_' || owners[i], p_names[i]), pg_notify('simba_passed_simba', p_names[i]);
			END IF;
		END IF;
	END LOOP;
	RETURN owners;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_forget(p_limit integer) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	last    text;
	checked text[];
	locked  text[];
	removed bigint;
	writer  xid;
BEGIN
	SELECT f.name, f.xmin INTO last, writer FROM "simba".forgotten f FOR UPDATE SKIP LOCKED;
	IF NOT FOUND OR last = '' AND "simba".snapshot_precedes(writer) THEN
		RETURN;
	END IF;
	IF last = '' AND "simba".journal_allowed() THEN
		DELETE FROM "simba".journal j WHERE NOT EXISTS (SELECT FROM "simba".session s WHERE s.id = j.session);
	END IF;
	checked := ARRAY(SELECT l.name FROM "simba".lease l WHERE l.name > last ORDER BY l.name LIMIT p_limit);
	locked := ARRAY(SELECT l.name FROM "simba".lease l
		WHERE l.name = ANY (checked) AND l.queue IS NULL
			AND (l.free OR NOT EXISTS (SELECT FROM "simba".session s WHERE s.id = l.session))
		FOR UPDATE OF l SKIP LOCKED);
	WITH d AS (
		DELETE FROM "simba".lease l
		WHERE l.name = ANY (locked) AND l.queue IS NULL
			AND (l.free OR NOT EXISTS (SELECT FROM "simba".session s WHERE s.id = l.session))
		RETURNING l.token
	) SELECT max(d.token) INTO removed FROM d;
	UPDATE "simba".forgotten f SET token = greatest(f.token, removed),
		name = CASE WHEN cardinality(checked) = p_limit THEN checked[p_limit] ELSE '' END;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_look(p_names text[])
RETURNS TABLE (name text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY SELECT l.name, l.token, s.id, s.label,
		coalesce("simba".session_remaining(s.expires_at, s.lease, clock_timestamp()), 0)
	FROM unnest(p_names) n(name) JOIN "simba".lease l ON l.name = n.name
		LEFT JOIN "simba".session s ON s.id = l.session AND NOT l.free AND s.expires_at > clock_timestamp();
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_held()
RETURNS TABLE (name text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY SELECT l.name, l.token, s.id, s.label,
		coalesce("simba".session_remaining(s.expires_at, s.lease, clock_timestamp()), 0)
	FROM "simba".session s JOIN "simba".lease l ON l.session = s.id AND NOT l.free
	WHERE s.expires_at > clock_timestamp() ORDER BY l.name;
END $$;
CREATE OR REPLACE FUNCTION "simba".session_change(p_id text, p_names text[], p_held integer, p_tokens numeric, p_answer boolean)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
	listed text[];
	answer bigint;
	moved  boolean;
BEGIN
	UPDATE "simba".session SET revision = revision + (held IS NULL)::integer,
		held = held + p_held, token_sum = token_sum + p_tokens, answers = answers + p_answer::integer,
		names = CASE WHEN p_names IS NULL OR names @> p_names THEN names
			WHEN cardinality(names) + cardinality(p_names) <= 256 THEN names || p_names END
	WHERE id = p_id AND NOT (journaling AND p_answer)
	RETURNING names, answers, p_answer AND (ctid::text::point)[0] <> (
		SELECT (was.ctid::text::point)[0] FROM "simba".session was WHERE was.id = p_id)
	INTO listed, answer, moved;
	IF NOT FOUND THEN
		RETURN "simba".journal_append(p_id, p_names, p_held, p_tokens);
	ELSIF moved THEN
		UPDATE "simba".session SET journaling = true WHERE id = p_id AND "simba".journal_allowed();
	END IF;
	IF cardinality(listed) > 32 AND random() * cardinality(listed) < 4 THEN
		PERFORM "simba".session_prune(p_id, listed);
	END IF;
	RETURN answer;
END $$;
CREATE OR REPLACE FUNCTION "simba".session_track(p_id text, p_known bigint, p_full boolean, p_answer bigint, p_audit boolean)
RETURNS TABLE (remaining bigint, revision bigint, complete boolean, names text[], tokens bigint[], held integer, answer bigint)
LANGUAGE plpgsql SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	was   record;
	large boolean;
	stale boolean;
BEGIN
	PERFORM "simba".session_settle(p_id);
	SELECT s.names IS NULL AS large, s.held, s.token_sum, s.answers INTO was FROM "simba".session s WHERE s.id = p_id;
	large := FOUND AND was.large;
	stale := large AND (was.held IS NULL OR p_answer = 0 OR was.answers < p_answer);
	IF large AND p_audit AND NOT stale THEN
		SELECT count(*) <> was.held OR coalesce(sum(l.token), 0) <> was.token_sum INTO stale
		FROM "simba".lease l WHERE l.session = p_id AND NOT l.free;
	END IF;
	IF stale THEN
		UPDATE "simba".session s SET revision = random() * 2 ^ 52 WHERE s.id = p_id;
	END IF;
	SELECT * INTO remaining, revision, complete, names, tokens FROM "simba".session_renew(p_id, p_known, p_full);
	IF NOT FOUND THEN
		RETURN;
	END IF;
	IF large THEN
		IF complete THEN
			SELECT count(*), coalesce(sum(t), 0) INTO was.held, was.token_sum FROM unnest(tokens) t;
		END IF;
		UPDATE "simba".session s SET held = was.held, token_sum = was.token_sum, answers = greatest(s.answers, p_answer) + 1
		WHERE s.id = p_id AND s.names IS NULL RETURNING s.held, s.answers INTO held, answer;
	END IF;
	RETURN NEXT;
END $$;
CREATE OR REPLACE FUNCTION "simba".snapshot_precedes(p_xid xid) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN age(p_xid) > 0 AND (
		EXISTS (SELECT FROM pg_stat_activity a
			WHERE coalesce(a.datname = current_database(), true) AND age(a.backend_xmin) >= age(p_xid))
		OR EXISTS (SELECT FROM pg_replication_slots s WHERE age(s.xmin) >= age(p_xid)));
EXCEPTION WHEN insufficient_privilege OR feature_not_supported THEN
	RETURN false;
END $$;
CREATE OR REPLACE FUNCTION "simba".journal_allowed() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
	RETURN (SELECT bool_and(has_table_privilege('"simba".journal', p)) FROM unnest('{SELECT,INSERT,DELETE}'::text[]) p);
END $$;
CREATE OR REPLACE FUNCTION "simba".journal_append(p_id text, p_names text[], p_held integer, p_tokens numeric)
RETURNS bigint LANGUAGE plpgsql SET enable_bitmapscan = off SET enable_sort = off AS $$
DECLARE
	was    record;
	latest "simba".journal;
BEGIN
	SELECT s.answers, s.journaling, s.names IS NULL AS large INTO was
	FROM "simba".session s WHERE s.id = p_id FOR NO KEY UPDATE;
	IF NOT FOUND THEN
		RETURN NULL;
	ELSIF NOT was.journaling THEN
		RETURN "simba".session_change(p_id, p_names, p_held, p_tokens, true);
	END IF;
	SELECT * INTO latest FROM "simba".journal j WHERE j.session = p_id AND j.answer > was.answers
	ORDER BY j.answer DESC LIMIT 1;
	INSERT INTO "simba".journal (session, answer, names, held, token_sum, size)
	VALUES (p_id, coalesce(latest.answer, was.answers) + 1, CASE WHEN NOT was.large THEN p_names END, p_held, p_tokens,
		coalesce(latest.size, 0) + coalesce(cardinality(p_names), 1))
	RETURNING * INTO latest;
	IF latest.size > 4096 THEN
		PERFORM "simba".journal_apply(p_id);
	END IF;
	RETURN latest.answer;
END $$;
CREATE OR REPLACE FUNCTION "simba".journal_apply(p_id text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	was    record;
	total  record;
	listed text[];
BEGIN
	SELECT s.answers, s.names, s.xmin AS writer INTO was FROM "simba".session s WHERE s.id = p_id;
	WITH d AS (DELETE FROM "simba".journal j WHERE j.session = p_id AND j.answer > was.answers RETURNING j.*)
	SELECT max(d.answer) AS answer, sum(d.held) AS held, sum(d.token_sum) AS token_sum,
		ARRAY(SELECT unnest(e.names) FROM d e) AS names
	INTO total FROM d;
	IF total.answer IS NULL THEN
		RETURN;
	END IF;
	IF was.names IS NOT NULL THEN
		listed := "simba".session_names(p_id, was.names || total.names);
	END IF;
	UPDATE "simba".session s SET revision = s.revision + (s.held IS NULL)::integer, answers = total.answer,
		held = s.held + total.held, token_sum = s.token_sum + total.token_sum,
		names = CASE WHEN cardinality(listed) <= 256 THEN listed END,
		journaling = "simba".snapshot_precedes(was.writer)
	WHERE s.id = p_id;
END $$;
CREATE OR REPLACE FUNCTION "simba".session_settle(p_id text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	has_entries boolean;
BEGIN
	SELECT s.journaling INTO has_entries FROM "simba".session s WHERE s.id = p_id FOR NO KEY UPDATE;
	IF has_entries THEN
		PERFORM "simba".journal_apply(p_id);
	END IF;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_exchange(p_session text, p_names text[], p_tokens bigint[], p_wanted boolean[], p_queue boolean)
RETURNS TABLE (name text, state text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET enable_material = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	t        timestamptz;
	clock    bigint;
	floor    bigint;
	created  integer;
	large    boolean;
	changed  "simba".lease[];
	gains    "simba".lease[];
	added    text[];
	held     integer := 0;
	tokens   numeric := 0;
	writers  text[] := '{}';
	awaited  text[] := '{}';
	outcome  text := 'declined';
	answer   bigint;
	v        "simba".lease;
	r        record;
BEGIN
	PERFORM "simba".guard();
	INSERT INTO "simba".lease AS l (name, token) SELECT unnest(p_names), 0
	ON CONFLICT (name) DO UPDATE SET token = l.token WHERE false;
	GET DIAGNOSTICS created = ROW_COUNT;
	t := clock_timestamp();
	clock := greatest(1, date_part('epoch', t) * 1000000);
	<<exchange>> BEGIN
		SELECT s.names IS NULL INTO large FROM "simba".session s WHERE s.id = p_session AND s.expires_at > t;
		EXIT exchange WHEN NOT FOUND;
		FOR r IN SELECT l, n.token, n.wanted, s.id, s.label, s.lease,
				(date_part('epoch', s.expires_at - t) * 1000000)::bigint AS remaining
			FROM unnest(p_names, p_tokens, p_wanted) n(name, token, wanted) JOIN "simba".lease l ON l.name = n.name
			LEFT JOIN "simba".session s ON s.id = CASE WHEN NOT l.free AND l.session <> p_session THEN l.session ELSE l.queue[1] END
		LOOP
			v := r.l; name := v.name; holder := NULL; label := NULL;
			IF v.session = p_session AND NOT v.free AND v.token = r.token THEN
				held := held - 1; tokens := tokens - v.token;
				IF v.queue IS NULL THEN
					v.free := true; v.session := CASE WHEN NOT large THEN p_session END;
					state := 'freed';
				ELSE
					EXIT exchange WHEN r.id IS NULL OR p_session = ANY (v.queue) OR r.remaining <= 0;
					v.session := r.id; v.token := greatest(v.token + 1, clock); v.queue := nullif(v.queue[2:], '{}');
					gains := gains || v; writers := writers || r.id;
					state := 'passed'; token := v.token; holder := r.id;
				END IF;
				RETURN NEXT;
			END IF;
			IF r.wanted THEN
				state := 'won';
				IF v.session = p_session AND NOT v.free THEN
					NULL;
				ELSIF v.session = r.id AND NOT v.free THEN
					EXIT exchange WHEN r.remaining <= 0 OR r.remaining - 1000000 > r.lease;
					state := 'held'; holder := r.id; label := r.label; remaining := least(r.remaining, r.lease);
					IF p_queue THEN
						state := 'queued'; awaited := awaited || r.id;
						IF (p_session = ANY (v.queue)) IS NOT TRUE THEN
							v.queue := v.queue || p_session;
							IF cardinality(v.queue) > 16 AND random() * cardinality(v.queue) < 4 THEN
								v.queue := "simba".queue_prune(v.queue);
							END IF;
						END IF;
					ELSE
						v.queue := nullif(array_remove(v.queue, p_session), '{}');
					END IF;
				ELSE
					EXIT exchange WHEN v.queue IS NOT NULL;
					IF v.token = 0 AND floor IS NULL THEN
						SELECT f.token INTO floor FROM "simba".forgotten f;
					END IF;
					IF v.session IS DISTINCT FROM p_session THEN
						added := added || v.name;
					END IF;
					v.session := p_session; v.free := false; v.token := greatest(coalesce(nullif(v.token, 0), floor) + 1, clock);
					held := held + 1; tokens := tokens + v.token;
				END IF;
				token := v.token;
				RETURN NEXT;
			END IF;
			EXIT exchange WHEN v.token >= 9007199254740992;
			IF v <> r.l THEN
				changed := changed || v;
			END IF;
		END LOOP;
		IF large OR added IS NOT NULL THEN
			writers := writers || p_session;
		END IF;
		IF writers || awaited <> '{}' THEN
			FOR r IN SELECT DISTINCT i.id COLLATE "C" AS id FROM unnest(writers || awaited) i(id) ORDER BY 1 LOOP
				IF r.id = ANY (writers) THEN
					PERFORM FROM "simba".session s WHERE s.id = r.id AND s.expires_at > clock_timestamp() FOR NO KEY UPDATE;
				ELSE
					PERFORM FROM "simba".session s WHERE s.id = r.id FOR KEY SHARE;
				END IF;
				EXIT exchange WHEN NOT FOUND;
			END LOOP;
		END IF;
		UPDATE "simba".lease l SET session = c.session, token = c.token, free = c.free, queue = c.queue
		FROM unnest(changed) c WHERE l.name = c.name;
		IF gains IS NOT NULL THEN
			PERFORM "simba".session_change(s.id, array_agg(g.name), count(*)::integer, sum(g.token), false)
			FROM unnest(gains) g JOIN "simba".session s ON s.id = g.session WHERE (g.name = ANY (s.names)) IS NOT TRUE GROUP BY s.id;
		END IF;
		IF large OR added IS NOT NULL THEN
			answer := "simba".session_change(p_session, added, held, tokens, true);
		END IF;
		outcome := 'alive';
	END;
	IF random() * 500 < created THEN
		PERFORM "simba".lease_forget(greatest(1000, 2 * created));
	END IF;
	IF outcome = 'declined' OR gains IS NULL AND NOT true = ANY (p_wanted) THEN
		PERFORM set_config('synchronous_commit', 'off', true);
	END IF;
	name := NULL; state := outcome; token := answer;
	RETURN NEXT;
END $$;
CREATE OR REPLACE FUNCTION "simba".note_expiry(p_lifetime bigint) RETURNS timestamptz LANGUAGE sql AS $$
	SELECT CASE WHEN p_lifetime > 0 THEN clock_timestamp() + p_lifetime * interval '1 microsecond' WHEN p_lifetime < 0 THEN 'epoch' END
$$;
CREATE OR REPLACE FUNCTION "simba".note_keep(p_session text, p_name text, p_token bigint, p_version bigint, p_note bytea)
RETURNS TABLE (alive boolean, held boolean, version bigint, note bytea) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	PERFORM "simba".guard();
	PERFORM FROM "simba".lease l WHERE l.name = p_name AND l.session = p_session AND NOT l.free AND l.token = p_token FOR SHARE;
	held := FOUND;
	alive := "simba".session_alive(p_session);
	IF alive AND held THEN
		IF p_version > 0 THEN
			INSERT INTO "simba".note AS n VALUES (p_name, p_version, p_note)
			ON CONFLICT (name) DO UPDATE SET version = excluded.version, note = excluded.note, expires_at = NULL
			WHERE n.version < excluded.version;
		END IF;
		SELECT n.version, CASE WHEN n.expires_at <= clock_timestamp() THEN '' ELSE n.note END INTO version, note
		FROM "simba".note n WHERE n.name = p_name;
	END IF;
	RETURN NEXT;
END $$;
CREATE OR REPLACE FUNCTION "simba".note_read(p_names text[])
RETURNS TABLE (name text, version bigint, note bytea, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY SELECT n.name, n.version, n.note, (date_part('epoch', n.expires_at - clock_timestamp()) * 1000000)::bigint
	FROM "simba".note n WHERE n.name = ANY (p_names);
END $$;
CREATE OR REPLACE FUNCTION "simba".note_list(p_prefix text, p_permanent boolean, p_after text, p_limit integer)
RETURNS TABLE (name text, version bigint, note bytea, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	beyond text := p_prefix || chr(127);
BEGIN
	IF p_permanent THEN
		RETURN QUERY SELECT n.name, n.version, n.note, NULL::bigint FROM "simba".note n
		WHERE n.expires_at IS NULL AND n.name ~>~ p_after AND n.name ~>=~ p_prefix AND n.name ~<~ beyond
		ORDER BY n.name USING ~<~ LIMIT p_limit;
	ELSE
		RETURN QUERY SELECT n.name, n.version, n.note, (date_part('epoch', n.expires_at - clock_timestamp()) * 1000000)::bigint
		FROM "simba".note n WHERE n.name > p_after AND n.name >= p_prefix AND n.name < beyond ORDER BY n.name LIMIT p_limit;
	END IF;
END $$;
CREATE OR REPLACE FUNCTION "simba".note_write(p_session text, p_names text[], p_tokens bigint[], p_versions bigint[], p_notes bytea[], p_lifetimes bigint[])
RETURNS TABLE (name text, version bigint, note bytea, remaining bigint) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET enable_material = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	held boolean[];
BEGIN
	PERFORM "simba".guard();
	held := ARRAY(SELECT EXISTS (SELECT FROM "simba".lease l
			WHERE l.name = w.name AND l.session = p_session AND NOT l.free AND l.token = w.token FOR NO KEY UPDATE)
		FROM unnest(p_names, p_tokens) w(name, token));
	IF NOT "simba".session_alive(p_session) THEN
		RETURN NEXT;
		RETURN;
	END IF;
	INSERT INTO "simba".note AS n SELECT w.name, w.version, w.note, "simba".note_expiry(w.lifetime)
	FROM unnest(p_names, held, p_versions, p_notes, p_lifetimes) w(name, held, version, note, lifetime) WHERE w.held AND w.version > 0
	ON CONFLICT (name) DO UPDATE SET version = excluded.version, note = excluded.note, expires_at = excluded.expires_at
	WHERE n.version < excluded.version;
	RETURN QUERY SELECT w.name, coalesce(n.version, 0), n.note, (date_part('epoch', n.expires_at - clock_timestamp()) * 1000000)::bigint
	FROM unnest(p_names, held) w(name, held) LEFT JOIN "simba".note n ON n.name = w.name WHERE w.held;
END $$;
CREATE OR REPLACE FUNCTION "simba".note_exchange(p_session text, p_names text[], p_tokens bigint[], p_wanted boolean[], p_queue boolean,
	p_written text[], p_versions bigint[], p_notes bytea[], p_lifetimes bigint[], p_read text[])
RETURNS TABLE (name text, state text, token bigint, holder text, label text, remaining bigint, note bytea) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET enable_material = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	clock bigint := greatest(1, date_part('epoch', clock_timestamp()) * 1000000);
	c     record;
BEGIN
	PERFORM "simba".guard();
	BEGIN
		WITH changed AS (
			INSERT INTO "simba".lease AS l (name, session, token, free)
			SELECT n.name, CASE WHEN n.wanted THEN p_session ELSE '' END, CASE WHEN n.wanted THEN clock ELSE n.token END, NOT n.wanted
			FROM unnest(p_names, p_tokens, p_wanted) n(name, token, wanted) WHERE NOT n.wanted OR n.token = 0
			ON CONFLICT (name) DO UPDATE SET session = nullif(excluded.session, ''), free = excluded.free,
				token = CASE WHEN excluded.free THEN l.token ELSE greatest(l.token + 1, clock) END
			WHERE l.queue IS NULL AND l.free <> excluded.free AND (l.free OR l.session = p_session AND l.token = excluded.token)
			RETURNING l.name, l.token, l.free, l.session
		) SELECT count(*) = cardinality(p_names) AND max(token) < 9007199254740992 AS complete,
			array_agg(name) AS names, array_agg(token) AS tokens, array_agg(free) AS freed, array_agg(name) FILTER (WHERE NOT free) AS won,
			sum(CASE WHEN free THEN -1 ELSE 1 END)::integer AS held, sum(CASE WHEN free THEN -token ELSE token END) AS token_sum
		INTO c FROM changed WHERE session IS DISTINCT FROM '';
		IF c.complete IS NOT TRUE THEN
			RAISE SQLSTATE 'SB001';
		END IF;
		IF cardinality(p_written) > 0 THEN
			INSERT INTO "simba".note AS n SELECT w.name, w.version, w.note, "simba".note_expiry(w.lifetime)
			FROM unnest(p_written, p_versions, p_notes, p_lifetimes) w(name, version, note, lifetime) WHERE w.version > 0
			ON CONFLICT (name) DO UPDATE SET version = excluded.version, note = excluded.note, expires_at = excluded.expires_at
			WHERE n.version < excluded.version;
		END IF;
		IF c.won IS NOT NULL AND clock <= (SELECT f.token FROM "simba".forgotten f) THEN
			RAISE SQLSTATE 'SB001';
		END IF;
		IF random() * 500 < cardinality(c.won) THEN
			PERFORM "simba".lease_forget(greatest(1000, 2 * cardinality(c.won)));
		END IF;
		token := "simba".session_change(p_session, c.won, c.held, c.token_sum, true);
		IF NOT EXISTS (SELECT FROM "simba".session s WHERE s.id = p_session AND s.expires_at > clock_timestamp()) THEN
			RAISE SQLSTATE 'SB001';
		END IF;
		state := 'alive';
		RETURN NEXT;
		RETURN QUERY SELECT n.name, CASE WHEN n.freed THEN 'freed' ELSE 'won' END, n.token, NULL::text, NULL::text, NULL::bigint, NULL::bytea
		FROM unnest(c.names, c.tokens, c.freed) n(name, token, freed);
	EXCEPTION WHEN SQLSTATE 'SB001' THEN
		RETURN QUERY WITH x AS (SELECT * FROM "simba".lease_exchange(p_session, p_names, p_tokens, p_wanted, p_queue)),
		written AS (
			INSERT INTO "simba".note AS n SELECT w.name, w.version, w.note, "simba".note_expiry(w.lifetime)
			FROM unnest(p_written, p_versions, p_notes, p_lifetimes) w(name, version, note, lifetime)
			WHERE w.version > 0 AND EXISTS (SELECT FROM x WHERE x.state = 'alive')
				AND (w.name IN (SELECT x.name FROM x WHERE x.state IN ('freed', 'passed'))) IS TRUE
			ON CONFLICT (name) DO UPDATE SET version = excluded.version, note = excluded.note, expires_at = excluded.expires_at
			WHERE n.version < excluded.version
		) SELECT *, NULL::bytea FROM x;
		IF cardinality(p_written) > 0 THEN
			PERFORM "simba".guard();
		END IF;
	END;
	RETURN QUERY SELECT n.name, 'note', n.version, NULL::text, NULL::text,
		(date_part('epoch', n.expires_at - clock_timestamp()) * 1000000)::bigint, n.note
	FROM "simba".note n WHERE n.name = ANY (p_read);
END $$;
CREATE OR REPLACE FUNCTION "simba".note_sweep(p_limit integer) RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET enable_material = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	t      timestamptz := clock_timestamp();
	due    text[];
	owners text[];
BEGIN
	PERFORM "simba".guard();
	PERFORM set_config('synchronous_commit', 'off', true);
	due := ARRAY(SELECT n.name FROM "simba".note n
		WHERE n.expires_at <= t AND (SELECT (SELECT s.expires_at > t FROM "simba".session s WHERE s.id = l.session)
			FROM "simba".lease l WHERE l.name = n.name AND NOT l.free) IS NOT TRUE
		ORDER BY n.expires_at LIMIT p_limit FOR UPDATE SKIP LOCKED);
	owners := ARRAY(SELECT DISTINCT l.session FROM "simba".lease l WHERE l.name = ANY (due) AND NOT l.free AND l.session IS NOT NULL);
	IF owners <> '{}' THEN
		DELETE FROM "simba".session WHERE id = ANY (ARRAY(
			SELECT s.id FROM "simba".session s WHERE s.id = ANY (owners) AND s.expires_at <= t FOR UPDATE SKIP LOCKED));
		owners := ARRAY(SELECT o FROM unnest(owners) o WHERE NOT EXISTS (SELECT FROM "simba".session s WHERE s.id = o));
		UPDATE "simba".lease SET session = NULL, free = true WHERE name = ANY (ARRAY(
			SELECT l.name FROM "simba".lease l WHERE l.name = ANY (due) AND l.session = ANY (owners) FOR NO KEY UPDATE SKIP LOCKED));
	END IF;
	DELETE FROM "simba".note n WHERE n.name = ANY (due)
		AND (SELECT l.session FROM "simba".lease l WHERE l.name = n.name AND NOT l.free) IS NULL;
	RETURN FOUND AND cardinality(due) = p_limit;
END $$;
CREATE OR REPLACE FUNCTION "simba".origin_check(p_record boolean, OUT loss text, OUT lost_at timestamptz, OUT recent boolean)
LANGUAGE plpgsql SET search_path = pg_catalog SET jit = off AS $$
DECLARE
	found_now jsonb;
	stored    jsonb;
BEGIN
	SELECT jsonb_build_object('row', v.xmin::text) INTO found_now FROM "simba".version v;
	BEGIN
		found_now := found_now || jsonb_build_object('cluster', (pg_control_system()).system_identifier::text);
	EXCEPTION WHEN OTHERS THEN
		NULL;
	END;
	IF NOT pg_is_in_recovery() THEN
		found_now := found_now || jsonb_build_object('started', date_part('epoch', pg_postmaster_start_time()));
		BEGIN
			found_now := found_now || jsonb_build_object('timeline', left(pg_walfile_name('0/1'), 8));
		EXCEPTION WHEN OTHERS THEN
			NULL;
		END;
	END IF;
	SELECT f.origin INTO stored FROM "simba".forgotten f;
	IF stored->'row' <> found_now->'row' OR stored->'cluster' <> found_now->'cluster' THEN
		found_now := found_now || jsonb_build_object('loss', 'restore', 'lost_at', now());
	ELSIF coalesce(stored->'timeline' <> found_now->'timeline', stored->'started' <> found_now->'started') THEN
		BEGIN
			SELECT c.checkpoint_time + interval '1 second' INTO lost_at FROM pg_control_checkpoint() c
			WHERE stored->'timeline' <> found_now->'timeline' AND upper(lpad(to_hex(c.timeline_id), 8, '0')) = found_now->>'timeline';
		EXCEPTION WHEN OTHERS THEN
			NULL;
		END;
		found_now := found_now || jsonb_build_object('loss', 'failover', 'lost_at', least(now(), lost_at));
	END IF;
	found_now := coalesce(stored, '{}') || found_now;
	IF p_record AND found_now IS DISTINCT FROM stored THEN
		UPDATE "simba".forgotten SET origin = found_now WHERE EXISTS (SELECT FROM "simba".forgotten FOR UPDATE SKIP LOCKED);
	END IF;
	loss := found_now->>'loss'; lost_at := found_now->>'lost_at'; recent := lost_at > now() - interval '1 hour';
END $$;
ALTER TABLE "simba".version ADD PRIMARY KEY (version), REPLICA IDENTITY DEFAULT;
DO $$ BEGIN
	IF EXISTS (SELECT FROM pg_catalog.pg_publication_tables WHERE schemaname = 'simba' AND tablename = 'version') THEN
		ALTER TABLE "simba".version REPLICA IDENTITY FULL;
	END IF;
END $$;
ALTER TABLE "simba".forgotten ADD PRIMARY KEY (name), REPLICA IDENTITY DEFAULT;
DO $$ BEGIN
	IF EXISTS (SELECT FROM pg_catalog.pg_publication_tables WHERE schemaname = 'simba' AND tablename = 'forgotten') THEN
		ALTER TABLE "simba".forgotten REPLICA IDENTITY FULL;
	END IF;
END $$;
CREATE UNIQUE INDEX forgotten_single ON "simba".forgotten ((true));
DELETE FROM "simba".version;
INSERT INTO "simba".version VALUES (3);
DO $$ BEGIN PERFORM "simba".origin_check(true); END $$;
COMMENT ON TABLE "simba".version IS 'Simba revision 6, oldest client 0';
COMMIT;
