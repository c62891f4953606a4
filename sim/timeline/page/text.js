// ---- The text of times and entries ----

const $ = id => document.getElementById(id);
const { entries, lanes, length, violation } = JSON.parse($('data').textContent);

const trimmed = (value, digits) => String(+value.toFixed(digits));

function minutes(ns) {
	const h = Math.floor(ns / 3600e9), m = Math.floor(ns / 60e9) % 60;
	return (h ? h + 'h' : '') + (h || m ? m + 'm' : '');
}

// clock writes nanoseconds as Go writes durations, to the microsecond.
function clock(ns) {
	ns = Math.round(ns);
	if (ns < 0) return '-' + clock(-ns);
	if (ns === 0) return '0s';
	if (ns < 1e3) return ns + 'ns';
	if (ns < 1e6) return trimmed(ns / 1e3, 3) + 'µs';
	if (ns < 1e9) return trimmed(ns / 1e6, 3) + 'ms';
	return minutes(ns) + trimmed(ns % 60e9 / 1e9, 6) + 's';
}
const brief = ns => clock(+ns.toPrecision(4));
const stamp = ns => minutes(ns) + (ns % 60e9 / 1e9).toFixed(3) + 's'; // all of one width, for the list

const faulty = new Set(['lost', 'late', 'duplicated', 'refused']);
const isFaulty = e => faulty.has(e.state);
const isOrdinary = e => e.kind === 'message' && !isFaulty(e);
const isMark = e => e.kind === 'callback' || e.kind === 'write' || e.point;
const route = e => lanes[e.lane].node + (e.to >= 0 ? ' → ' + lanes[e.to].node : '');

// subject returns the lease of an entry as the command prints it.
const subject = e => e.name ? e.name + (e.token ? '=' + e.token : '') + ': ' : '';

// about returns the exact time, the nodes, the kind and the token of an entry.
function about(e) {
	const parts = [clock(e.at), route(e), e.kind + (e.state ? ' ' + e.state : '')];
	if (e.name) parts.push(e.name);
	if (e.token) parts.push('token ' + e.token);
	if (e.until) parts.push('takes ' + clock(e.until - e.at));
	return parts.join(' · ');
}

const remarks = {
	__proto__: null,
	stale: 'By its own view the node leads, but it has no valid term.',
	overran: 'The task still runs without a valid term: only the fencing token protects the resource.',
	overlap: 'Another term of that name is valid too.',
};

function part(tag, name, text) {
	const el = document.createElement(tag);
	el.className = name;
	el.textContent = text; // not HTML: names and texts may contain anything
	return el;
}

// describe shows an entry in an element, and the band that it began if the user selected that.
function describe(el, { entry, band }) {
	const e = entries[entry], remark = band && remarks[band.state];
	const lasting = band ? ` · ${clock(band.to - band.from)} long, ${band.open ? 'to the end' : 'until ' + clock(band.to)}` : '';
	el.replaceChildren(part('b', '', remark || e.text), part('span', '', about(e) + lasting));
}
