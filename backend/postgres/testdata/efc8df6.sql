-- The output of simba migrate --print at commit efc8df6, without comments. Do not edit.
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
CREATE TABLE "simba".lease (
	name    text COLLATE "C" PRIMARY KEY,
	session text COLLATE "C",
	token   bigint NOT NULL
) WITH (fillfactor = 50);
CREATE TABLE "simba".note (
	name    text COLLATE "C" PRIMARY KEY,
	version bigint NOT NULL,
	note    bytea NOT NULL
) WITH (fillfactor = 50);
ALTER TABLE "simba".lease
	ADD COLUMN free boolean NOT NULL DEFAULT false,
	ADD COLUMN queue text[] COLLATE "C",
	ALTER COLUMN queue SET STORAGE EXTERNAL;
CREATE TABLE "simba".forgotten (token bigint NOT NULL, name text COLLATE "C" NOT NULL);
INSERT INTO "simba".forgotten VALUES (0, '');
DROP FUNCTION IF EXISTS "simba".session_close(text), "simba".lease_acquire(text, text[], boolean),
	"simba".lease_release(text, text[], bigint[]);
CREATE OR REPLACE FUNCTION "simba".guard() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	IF current_setting('transaction_isolation') <> 'read committed' THEN
		RAISE EXCEPTION 'the transaction is %; it must be read committed', current_setting('transaction_isolation')
			USING HINT = 'Set default_transaction_isolation for the connection, the role or the database.',
				ERRCODE = 'invalid_transaction_state';
	END IF;
	IF current_setting('synchronous_commit') = 'off' THEN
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
	FROM (SELECT id, expires_at FROM "simba".session WHERE id > p_id ORDER BY id LIMIT 64) s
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
	SELECT lease, expires_at, revision, names INTO s FROM "simba".session WHERE id = p_id FOR NO KEY UPDATE;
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
DECLARE
	listed text[];
BEGIN
	UPDATE "simba".session SET revision = revision + 1,
		names = CASE WHEN names @> p_names THEN names
			WHEN cardinality(names) + cardinality(p_names) <= 256 THEN names || p_names END
	WHERE id = p_id RETURNING names INTO listed;
	IF cardinality(listed) > 16 AND random() * cardinality(listed) < 4 THEN
		PERFORM "simba".session_prune(p_id, listed);
	END IF;
	RETURN "simba".session_alive(p_id);
END $$;
CREATE OR REPLACE FUNCTION "simba".session_prune(p_id text, p_names text[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
	UPDATE "simba".lease l SET session = NULL FROM (
		SELECT f.name FROM "simba".lease f WHERE f.name = ANY (p_names) AND f.session = p_id AND f.free
		FOR NO KEY UPDATE SKIP LOCKED
	) f WHERE l.name = f.name;
	UPDATE "simba".session SET names = ARRAY(
		SELECT l.name FROM "simba".lease l WHERE l.name = ANY (p_names) AND l.session = p_id)
	WHERE id = p_id;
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
					state := 'won';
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
				state := 'won';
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
	name := NULL; state := 'alive';
	IF owners IS NOT NULL AND NOT "simba".session_lock(owners || p_session) THEN
		state := 'again';
	END IF;
	SELECT s.expires_at > clock_timestamp() AS alive, s.names IS NULL AS has_many INTO r FROM "simba".session s WHERE s.id = p_session;
	IF added IS NOT NULL OR r.has_many THEN
		r.alive := "simba".session_add(p_session, added);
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
CREATE OR REPLACE FUNCTION "simba".lease_wait(p_name text, p_owner text, p_session text, p_waits boolean) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	waiting integer;
BEGIN
	UPDATE "simba".lease
	SET queue = CASE WHEN p_waits THEN queue || p_session ELSE nullif(array_remove(queue, p_session), '{}') END
	WHERE name = p_name AND session = p_owner AND NOT free RETURNING cardinality(queue) INTO waiting;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	IF p_waits AND waiting > 16 AND random() * waiting < 4 THEN
		UPDATE "simba".lease SET queue = (
			SELECT array_agg(q.id ORDER BY q.place) FROM unnest(queue) WITH ORDINALITY q(id, place)
			WHERE EXISTS (SELECT FROM "simba".session s WHERE s.id = q.id AND s.expires_at > clock_timestamp()))
		WHERE name = p_name;
	END IF;
	RETURN true;
END $$;
CREATE OR REPLACE FUNCTION "simba".lease_release(p_session text, p_names text[], p_tokens bigint[], OUT names text[], OUT owners text[])
LANGUAGE plpgsql SET search_path = pg_catalog SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	r        record;
	pass_on  boolean := false;
	has_many boolean := false;
BEGIN
	names := '{}';
	FOR i IN 1 .. cardinality(p_names) LOOP
		UPDATE "simba".lease l SET free = true, session = CASE WHEN s.names IS NOT NULL THEN s.id END
		FROM "simba".session s
		WHERE l.name = p_names[i] AND l.session = p_session AND l.token = p_tokens[i] AND NOT l.free AND s.id = p_session
		RETURNING l.queue IS NOT NULL AS has_queue, s.names IS NULL AS has_many INTO r;
		IF FOUND THEN
			names := names || p_names[i];
			pass_on := pass_on OR r.has_queue;
			has_many := r.has_many;
		END IF;
	END LOOP;
	PERFORM set_config('synchronous_commit', 'off', true);
	IF pass_on THEN
		owners := "simba".lease_pass_on(names, p_session);
	END IF;
	IF has_many THEN
		UPDATE "simba".session s SET revision = s.revision + 1 WHERE s.id = p_session;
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
		owners[i] := owner;
	END LOOP;
	PERFORM FROM "simba".session s WHERE s.id = ANY (owners || p_session) ORDER BY s.id FOR NO KEY UPDATE;
	FOR i IN 1 .. cardinality(p_names) LOOP
		IF owners[i] IS NOT NULL AND NOT "simba".session_add(owners[i], p_names[i:i]) THEN
			owners[i] := NULL;
		END IF;
		IF owners[i] IS NOT NULL THEN
			PERFORM pg_notify('simba_' || owners[i], p_names[i]);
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
BEGIN
	SELECT f.name INTO last FROM "simba".forgotten f FOR UPDATE SKIP LOCKED;
	IF NOT FOUND THEN
		RETURN;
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
			ON CONFLICT (name) DO UPDATE SET version = excluded.version, note = excluded.note WHERE n.version < excluded.version;
		END IF;
		SELECT n.version, n.note INTO version, note FROM "simba".note n WHERE n.name = p_name;
	END IF;
	RETURN NEXT;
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
DELETE FROM "simba".version;
INSERT INTO "simba".version VALUES (3);
COMMIT;
