-- The keys of rate limits. See functions.sql for the conventions. No other function uses the table
-- rate_tally, because grants that were written for an earlier revision may lack it.

-- rate_tally_count applies backend.Count.Apply to each key. The keys are sorted. p_steps and p_within
-- are in nanoseconds. It returns the calls counted and the tallies after that, in microseconds.
--
-- It reads the rows without locks, so a refusal writes nothing. It then writes the rows that have not
-- changed meanwhile. That statement also locks the others, so a second round completes them. The
-- statement runs even without rows, so that a user or server that cannot count gives no answer.
CREATE OR REPLACE FUNCTION {{schema}}.rate_tally_count(p_keys text[], p_calls bigint[], p_sizes bigint[], p_steps bigint[],
	p_bursts bigint[], p_within bigint[], p_durable boolean,
	OUT o_counted bigint[], OUT o_used bigint[], OUT o_elapsed bigint[], OUT o_left bigint[]) LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	pending  text[] := p_keys; -- NULL replaces a key that is done
	changes  integer[];        -- the places of the keys to write
	versions xid[];            -- of their rows; a later version is from a transaction that is not among these
	written  text[];
	version  xid;
	i        integer;
	t        bigint;
	v_used   bigint;
	v_since  bigint;
	v_forget bigint;
	v_left   bigint;
	elapsed  bigint;           -- nanoseconds
	room     bigint;
	counted  bigint;
BEGIN
	IF p_durable THEN
		PERFORM {{schema}}.guard();
	ELSE
		PERFORM set_config('synchronous_commit', 'off', true);
	END IF;
	LOOP
		t := NULL; changes := '{}'; versions := '{}';
		FOR i, version, v_used, v_since, v_forget IN
			SELECT k.place, r.xmin, r.used, r.since, r.forget_at
			FROM unnest(pending) WITH ORDINALITY k (key, place) LEFT JOIN {{schema}}.rate_tally r ON r.key = k.key
			WHERE k.key IS NOT NULL
		LOOP
			-- The clock is read after the snapshot, so a row is ahead of it only if it was set back.
			t := coalesce(t, (date_part('epoch', clock_timestamp()) * 1000000)::bigint);
			v_left := v_forget - greatest(t, v_since);
			elapsed := greatest(t - v_since, 0) * 1000;
			v_used := v_used - elapsed / p_steps[i];
			IF v_used > 0 AND v_left > 0 THEN
				elapsed := elapsed % p_steps[i];
			ELSE
				v_used := 0; elapsed := 0;
			END IF;
			room := p_bursts[i] + (p_within[i] + elapsed) / p_steps[i] - v_used;
			counted := CASE WHEN room < 0 THEN 0 ELSE greatest(-v_used, least(p_calls[i], room - room % p_sizes[i])) END;
			o_counted[i] := counted;
			o_used[i] := v_used + counted;
			o_elapsed[i] := elapsed / 1000;
			o_left[i] := CASE WHEN counted > 0 THEN (o_used[i] * p_steps[i] - elapsed + 999) / 1000
				WHEN o_used[i] > 0 THEN v_left ELSE 0 END;
			IF counted <> 0 OR v_since > t THEN
				changes := changes || i;
				versions := versions || version;
			END IF;
		END LOOP;
		WITH done AS (
			INSERT INTO {{schema}}.rate_tally AS r
			SELECT p_keys[c], o_used[c], t - o_elapsed[c], t + o_left[c], t + o_left[c] + o_left[c] / 8 + 60000000 FROM unnest(changes) c
			ON CONFLICT (key) DO UPDATE SET used = excluded.used, since = excluded.since, forget_at = excluded.forget_at,
				remove_at = CASE WHEN r.remove_at BETWEEN excluded.forget_at AND excluded.remove_at THEN r.remove_at ELSE excluded.remove_at END
			WHERE r.xmin = ANY (versions)
			RETURNING r.key)
		SELECT ARRAY(SELECT key FROM done) INTO written;
		EXIT WHEN cardinality(written) = cardinality(changes);
		pending := array_fill(NULL::text, ARRAY[cardinality(p_keys)]);
		FOREACH i IN ARRAY changes LOOP
			IF p_keys[i] <> ALL (written) THEN
				pending[i] := p_keys[i];
			END IF;
		END LOOP;
	END LOOP;
END $$;

-- rate_tally_sweep removes up to p_limit keys that are forgotten, and returns whether there may be more.
-- It waits for no lock.
CREATE OR REPLACE FUNCTION {{schema}}.rate_tally_sweep(p_limit integer) RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	t   bigint := (date_part('epoch', clock_timestamp()) * 1000000)::bigint;
	due text[];
BEGIN
	IF NOT (SELECT bool_and(has_table_privilege('{{schema}}.rate_tally', p)) FROM unnest('{SELECT,UPDATE,DELETE}'::text[]) p) THEN
		RETURN false;
	END IF;
	PERFORM set_config('synchronous_commit', 'off', true);
	due := ARRAY(SELECT r.key FROM {{schema}}.rate_tally r WHERE r.remove_at <= t ORDER BY r.remove_at LIMIT p_limit FOR UPDATE SKIP LOCKED);
	DELETE FROM {{schema}}.rate_tally r WHERE r.key = ANY (due);
	RETURN cardinality(due) = p_limit;
END $$;
