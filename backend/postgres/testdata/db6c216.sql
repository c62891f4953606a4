-- The output of simba migrate --print at commit db6c216, without comments. Do not edit.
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
CREATE FUNCTION "simba".guard() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog AS $$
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
CREATE FUNCTION "simba".session_alive(p_id text) RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off AS $$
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
CREATE FUNCTION "simba".session_open(p_id text, p_lease bigint, p_label text) RETURNS void LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off AS $$
DECLARE
	dead text[];
BEGIN
	PERFORM "simba".guard();
	SELECT array_agg(id) INTO dead
	FROM (SELECT id, expires_at FROM "simba".session WHERE id > p_id ORDER BY id LIMIT 64) s
	WHERE expires_at <= clock_timestamp();
	IF dead IS NOT NULL THEN
		DELETE FROM "simba".session s
		USING (SELECT id FROM "simba".session WHERE id = ANY (dead) AND expires_at <= clock_timestamp()
			FOR UPDATE SKIP LOCKED) d
		WHERE s.id = d.id;
	END IF;
	INSERT INTO "simba".session (id, label, lease, expires_at)
	VALUES (p_id, p_label, p_lease, clock_timestamp() + p_lease * interval '1 microsecond');
END $$;
CREATE FUNCTION "simba".session_renew(p_id text, p_known bigint, p_full boolean)
RETURNS TABLE (remaining bigint, revision bigint, complete boolean, names text[], tokens bigint[]) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
#variable_conflict use_column
DECLARE
	s   record;
	t   timestamptz;
	few boolean := false;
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
	complete := p_full OR p_known <> s.revision;
	IF complete AND s.names IS NOT NULL THEN
		SELECT array_agg(l.name), array_agg(l.token) INTO names, tokens
		FROM "simba".lease l WHERE l.name = ANY (s.names) AND l.session = p_id;
	ELSIF complete THEN
		SELECT array_agg(l.name), array_agg(l.token) INTO names, tokens FROM "simba".lease l WHERE l.session = p_id;
		few := coalesce(cardinality(names), 0) <= 256;
	END IF;
	remaining := s.lease;
	revision := s.revision;
	UPDATE "simba".session u SET
		expires_at = greatest(u.expires_at, t + s.lease * interval '1 microsecond'),
		names = CASE WHEN few THEN coalesce(session_renew.names, '{}') ELSE u.names END
	WHERE u.id = p_id;
	RETURN NEXT;
END $$;
CREATE FUNCTION "simba".session_close(p_id text) RETURNS text[] LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off AS $$
DECLARE
	freed text[];
BEGIN
	DELETE FROM "simba".session s
	USING (SELECT id FROM "simba".session WHERE id = p_id FOR UPDATE SKIP LOCKED) d
	WHERE s.id = d.id RETURNING s.names INTO freed;
	IF NOT FOUND THEN
		UPDATE "simba".session SET expires_at = 'epoch' WHERE id = p_id RETURNING names INTO freed;
		IF NOT FOUND THEN
			freed := '{}';
		END IF;
	END IF;
	RETURN freed;
END $$;
CREATE FUNCTION "simba".lease_acquire(p_session text, p_names text[], p_all boolean)
RETURNS TABLE (name text, won boolean, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
#variable_conflict use_column
DECLARE
	alive   boolean;
	lost    boolean := false;
	free    text[] := '{}';
	missing text[] := '{}';
	dead    text[] := '{}';
	wall    bigint;
	r       record;
BEGIN
	PERFORM "simba".guard();
	alive := "simba".session_alive(p_session);
	IF NOT alive THEN
		RETURN QUERY SELECT NULL::text, false, 0::bigint, NULL::text, NULL::text, 0::bigint;
		RETURN;
	END IF;
	FOR r IN
		SELECT n.name, l.name IS NULL AS missing, l.token, l.session, s.label, s.expires_at, clock_timestamp() AS t
		FROM unnest(p_names) n(name) LEFT JOIN "simba".lease l ON l.name = n.name
			LEFT JOIN "simba".session s ON s.id = l.session
	LOOP
		IF r.expires_at > r.t THEN
			name := r.name; won := r.session = p_session; token := r.token; holder := r.session; label := r.label;
			remaining := extract(epoch FROM r.expires_at - r.t) * 1000000;
			lost := lost OR NOT won;
			RETURN NEXT;
			CONTINUE;
		END IF;
		free := free || r.name;
		IF r.missing THEN
			missing := missing || r.name;
		ELSIF r.expires_at IS NOT NULL THEN
			dead := dead || r.session;
		END IF;
	END LOOP;
	IF free <> '{}' AND NOT (p_all AND lost) THEN
		IF dead = '{}' THEN
			PERFORM FROM "simba".session s WHERE s.id = p_session FOR KEY SHARE;
			alive := FOUND;
		ELSE
			FOR r IN SELECT DISTINCT d.id FROM unnest(dead || p_session) d(id) ORDER BY d.id LOOP
				IF r.id = p_session THEN
					PERFORM FROM "simba".session s WHERE s.id = p_session FOR KEY SHARE;
					alive := FOUND;
				ELSE
					DELETE FROM "simba".session s WHERE s.id = r.id AND s.expires_at <= clock_timestamp();
				END IF;
			END LOOP;
		END IF;
		IF missing <> '{}' THEN
			INSERT INTO "simba".lease (name, token) SELECT m.name, 0 FROM unnest(missing) m(name) ORDER BY m.name
			ON CONFLICT DO NOTHING;
		END IF;
		wall := greatest(0, extract(epoch FROM clock_timestamp()) * 1000000);
		FOR r IN SELECT l.name, l.token FROM "simba".lease l WHERE l.name = ANY (free) ORDER BY l.name FOR NO KEY UPDATE LOOP
			IF greatest(r.token + 1, wall) >= 9007199254740992 THEN
				RAISE EXCEPTION 'the next token of "%" would be %, and 9007199254740991 is the greatest', r.name, greatest(r.token + 1, wall)
					USING HINT = 'The clock of the server is, or was, far in the future.';
			END IF;
		END LOOP;
		FOR r IN
			SELECT l.name, l.token, s.id, s.label, extract(epoch FROM s.expires_at - clock_timestamp()) * 1000000 AS remaining
			FROM "simba".lease l JOIN "simba".session s ON s.id = l.session WHERE l.name = ANY (free)
		LOOP
			name := r.name; won := r.id = p_session; token := r.token; holder := r.id; label := r.label;
			remaining := greatest(r.remaining, 1);
			lost := lost OR NOT won;
			free := array_remove(free, r.name);
			RETURN NEXT;
		END LOOP;
		IF alive AND free <> '{}' AND NOT (p_all AND lost) THEN
			UPDATE "simba".session s SET revision = s.revision + 1,
				names = CASE WHEN cardinality(s.names) + cardinality(free) <= 256 THEN s.names || free END
			WHERE s.id = p_session RETURNING s.expires_at > clock_timestamp() INTO alive;
			IF alive THEN
				RETURN QUERY UPDATE "simba".lease l SET session = p_session, token = greatest(l.token + 1, wall)
				WHERE l.name = ANY (free) RETURNING l.name, true, l.token, NULL::text, NULL::text, 0::bigint;
				free := '{}';
			END IF;
		END IF;
	END IF;
	RETURN QUERY SELECT f.name, false, 0::bigint, NULL::text, NULL::text, 0::bigint FROM unnest(free) f(name);
	RETURN QUERY SELECT NULL::text, coalesce(alive, false), 0::bigint, NULL::text, NULL::text, 0::bigint;
END $$;
CREATE FUNCTION "simba".lease_release(p_session text, p_names text[], p_tokens bigint[]) RETURNS text[] LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
	freed text[];
BEGIN
	PERFORM FROM "simba".session WHERE id = p_session FOR KEY SHARE;
	IF NOT FOUND THEN
		RETURN '{}';
	END IF;
	IF cardinality(p_names) > 1 THEN
		PERFORM FROM "simba".lease l JOIN unnest(p_names, p_tokens) f(name, token) ON l.name = f.name
		WHERE l.session = p_session AND l.token = f.token ORDER BY l.name FOR NO KEY UPDATE OF l;
	END IF;
	WITH f AS (
		UPDATE "simba".lease l SET session = NULL FROM unnest(p_names, p_tokens) f(name, token)
		WHERE l.name = f.name AND l.session = p_session AND l.token = f.token RETURNING l.name
	) SELECT array_agg(name) INTO freed FROM f;
	IF freed IS NULL THEN
		RETURN '{}';
	END IF;
	UPDATE "simba".session SET revision = revision + 1,
		names = CASE WHEN names IS NOT NULL THEN ARRAY(SELECT n FROM unnest(names) n WHERE n <> ALL (freed)) END
	WHERE id = p_session;
	RETURN freed;
END $$;
CREATE FUNCTION "simba".note_keep(p_session text, p_name text, p_token bigint, p_version bigint, p_note bytea)
RETURNS TABLE (alive boolean, held boolean, version bigint, note bytea) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off AS $$
#variable_conflict use_column
BEGIN
	PERFORM "simba".guard();
	PERFORM FROM "simba".session s WHERE s.id = p_session FOR KEY SHARE;
	PERFORM FROM "simba".lease l WHERE l.name = p_name AND l.session = p_session AND l.token = p_token FOR SHARE;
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
CREATE FUNCTION "simba".lease_look(p_names text[])
RETURNS TABLE (name text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY SELECT l.name, l.token, s.id, s.label,
		coalesce(extract(epoch FROM s.expires_at - clock_timestamp()) * 1000000, 0)::bigint
	FROM unnest(p_names) n(name) JOIN "simba".lease l ON l.name = n.name
		LEFT JOIN "simba".session s ON s.id = l.session AND s.expires_at > clock_timestamp();
END $$;
CREATE FUNCTION "simba".lease_held()
RETURNS TABLE (name text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql STABLE
SET search_path = pg_catalog AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY SELECT l.name, l.token, s.id, s.label,
		coalesce(extract(epoch FROM s.expires_at - clock_timestamp()) * 1000000, 0)::bigint
	FROM "simba".session s JOIN "simba".lease l ON l.session = s.id
	WHERE s.expires_at > clock_timestamp() ORDER BY l.name;
END $$;
DELETE FROM "simba".version;
INSERT INTO "simba".version VALUES (1);
COMMIT;
