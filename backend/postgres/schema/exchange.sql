-- The path for busy clients. See functions.sql for the conventions.

-- lease_exchange releases and acquires leases with one commit, and with a number of statements that does
-- not depend on the number of names. For each name, it first releases the lease if the session owns it
-- with the token in p_tokens, and then tries to acquire it if p_wanted says so.
--
-- The result is that of lease_acquire, with additional rows in these states:
--   freed   the lease was released, and no session waited for it
--   passed  the lease has passed to holder; the caller notifies that session
-- If a session has expired, or is in the queue of a lease that it releases, the function changes no
-- lease, and the state in the last row is declined. The caller then ignores the other rows, and calls
-- lease_release and lease_acquire.
CREATE OR REPLACE FUNCTION {{schema}}.lease_exchange(p_session text, p_names text[], p_tokens bigint[], p_wanted boolean[], p_queue boolean)
RETURNS TABLE (name text, state text, token bigint, holder text, label text, remaining bigint) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET enable_material = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
	t        timestamptz;
	clock    bigint;               -- the minimum of a new token
	floor    bigint;               -- the greatest token of a removed row
	created  integer;              -- how many rows were added to the table of leases
	large    boolean;              -- the session has more than 256 names
	changed  {{schema}}.lease[];   -- the new rows
	gains    {{schema}}.lease[];   -- those that have passed to other sessions
	added    text[];               -- names that the session has acquired, and did not own last
	held     integer := 0;         -- with tokens, the change of the session's leases; see session_change
	tokens   numeric := 0;
	writers  text[] := '{}';       -- sessions whose rows may have to change
	awaited  text[] := '{}';       -- owners of the names that the session waits for
	outcome  text := 'declined';
	answer   bigint;
	v        {{schema}}.lease;
	r        record;
BEGIN
	PERFORM {{schema}}.guard();
	-- This creates or locks each row, in the order of names.
	INSERT INTO {{schema}}.lease AS l (name, token) SELECT unnest(p_names), 0
	ON CONFLICT (name) DO UPDATE SET token = l.token WHERE false;
	GET DIAGNOSTICS created = ROW_COUNT;
	t := clock_timestamp();
	clock := greatest(1, date_part('epoch', t) * 1000000);

	<<exchange>> BEGIN
		SELECT s.names IS NULL INTO large FROM {{schema}}.session s WHERE s.id = p_session AND s.expires_at > t;
		EXIT exchange WHEN NOT FOUND;
		-- The session s is the other one that matters for a name: its owner, or else the first in its queue.
		FOR r IN SELECT l, n.token, n.wanted, s.id, s.label, s.lease,
				(date_part('epoch', s.expires_at - t) * 1000000)::bigint AS remaining
			FROM unnest(p_names, p_tokens, p_wanted) n(name, token, wanted) JOIN {{schema}}.lease l ON l.name = n.name
			LEFT JOIN {{schema}}.session s ON s.id = CASE WHEN NOT l.free AND l.session <> p_session THEN l.session ELSE l.queue[1] END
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
					NULL; -- the lock on the row makes the commit wait for the disk; see lease_acquire
				ELSIF v.session = r.id AND NOT v.free THEN
					EXIT exchange WHEN r.remaining <= 0 OR r.remaining - 1000000 > r.lease; -- see session_check
					state := 'held'; holder := r.id; label := r.label; remaining := least(r.remaining, r.lease);
					IF p_queue THEN
						state := 'queued'; awaited := awaited || r.id;
						IF (p_session = ANY (v.queue)) IS NOT TRUE THEN
							v.queue := v.queue || p_session;
							IF cardinality(v.queue) > 16 AND random() * cardinality(v.queue) < 4 THEN
								v.queue := {{schema}}.queue_prune(v.queue);
							END IF;
						END IF;
					ELSE
						v.queue := nullif(array_remove(v.queue, p_session), '{}');
					END IF;
				ELSE
					EXIT exchange WHEN v.queue IS NOT NULL;
					IF v.token = 0 AND floor IS NULL THEN -- a new row: its token must be above those of all removed rows
						SELECT f.token INTO floor FROM {{schema}}.forgotten f;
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
					PERFORM FROM {{schema}}.session s WHERE s.id = r.id AND s.expires_at > clock_timestamp() FOR NO KEY UPDATE;
				ELSE
					PERFORM FROM {{schema}}.session s WHERE s.id = r.id FOR KEY SHARE; -- see session_close
				END IF;
				EXIT exchange WHEN NOT FOUND;
			END LOOP;
		END IF;
		UPDATE {{schema}}.lease l SET session = c.session, token = c.token, free = c.free, queue = c.queue
		FROM unnest(changed) c WHERE l.name = c.name;
		IF gains IS NOT NULL THEN
			PERFORM {{schema}}.session_change(s.id, array_agg(g.name), count(*)::integer, sum(g.token), false)
			FROM unnest(gains) g JOIN {{schema}}.session s ON s.id = g.session WHERE (g.name = ANY (s.names)) IS NOT TRUE GROUP BY s.id;
		END IF;
		IF large OR added IS NOT NULL THEN
			answer := {{schema}}.session_change(p_session, added, held, tokens, true);
		END IF;
		outcome := 'alive';
	END;

	IF random() * 500 < created THEN
		PERFORM {{schema}}.lease_forget(greatest(1000, 2 * created));
	END IF;
	IF outcome = 'declined' OR gains IS NULL AND NOT true = ANY (p_wanted) THEN -- nothing was granted
		PERFORM set_config('synchronous_commit', 'off', true);
	END IF;
	name := NULL; state := outcome; token := answer;
	RETURN NEXT;
END $$;
