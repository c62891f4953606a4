package storeurl

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// The grammar of a plain URL. Its only @ ends the login, or else it has no login:
//
//	SCHEME://USER:PASSWORD@HOST:PORT,HOST:PORT/PATH?PARAMETERS
//	USER:PASSWORD@tcp(HOST:PORT)/DATABASE?PARAMETERS    for MySQL; this password may have any character
//	SCHEME:PATH?PARAMETERS                              for a store without a server in its URL
//
// Each pattern has the groups start, user, password, address and query.
var (
	serverURL = regexp.MustCompile(`^(?P<start>[a-zA-Z][\w+.-]*://)(?:(?P<user>[\w.~%+$=-]*)(?::(?P<password>[^@/?#,\s]*))?@)?` +
		`(?P<address>(?:` + host + `(?:, ?(?:[a-z]+://)?` + host + `)*|` + network + `)(?:/[^@?]*)?)` + query)
	mysqlDSN = regexp.MustCompile(`(?s)^(?P<start>)(?:(?P<user>[\w.@-]*)(?::(?P<password>.*))?@)?(?P<address>` + network + `/[^@?]*)` + query)
	localURL = regexp.MustCompile(`(?s)^(?P<start>[a-zA-Z]\w*:)(?P<user>)(?P<password>)(?P<address>[^@?]*|[^:?]*)` + query)
)

const (
	host    = `(?:[^@/?#,:()\[\]]*|\[[\w:.%]+\])(?::\d*)?` // a port with letters may be a password without its host
	network = `[\w.+-]*\([^@()]*\)`
	query   = `(?:\?(?P<query>[^@]*))?$`
)

var (
	// secretName matches a name and its =, if the value may be a secret. It also finds a misspelled
	// name, and one that a wrong separator has put into a path or a value.
	secretName = regexp.MustCompile(`(?i)(?:pass|pwd|secret|token|key)[\w-]*\s*=`)
	// fileParameter and switchParameter match parameters that have such a name, but no secret.
	fileParameter = regexp.MustCompile(`(?i)^(?:(?:ssl[-_]?)?key(?:[-_]?file)?|passfile|password_file|serverPubKey|password_encryption)=` +
		`(?:[\w./~-]{0,39}|[\w./~:\\ -]*\.[\w./-]*|/[\w./-]*)$`)
	switchParameter = regexp.MustCompile(`(?i)^\w*(?:passwords|key_checks|primary_key|keyretrieval)=(?:true|false|on|off|yes|no|\d)$`)
	// nameOfPair matches the start of NAME=VALUE. Its group is the name.
	nameOfPair = regexp.MustCompile(`^([\w-]+)=`)
)

// standIn replaces the password, so that a driver still sees that there is one.
const standIn = "xxxxx"

// reading is a plain URL in two parts.
type reading struct {
	password string // of the store, decoded; empty if there is none
	rest     string // the URL with standIn for it
}

// readPlain reads a URL, and reports whether it is plain. fromFile says that Simba has put the password
// into it, so its end is certain.
func readPlain(kind, text string, fromFile bool, isParameter func(string) bool) (r reading, ok bool) {
	pattern := patternFor(kind, text)
	if kind == "nats" {
		text = withOneLogin(text)
	}
	m := pattern.FindStringSubmatchIndex(text)
	if m == nil {
		return r, false
	}
	group := func(name string) span {
		i := pattern.SubexpIndex(name)
		return span{text, max(m[2*i], 0), max(m[2*i+1], 0)}
	}
	login, parameters := group("password"), group("query")
	if hasOnlyUser := m[2*pattern.SubexpIndex("password")] < 0 && group("user").String() != ""; hasOnlyUser {
		if kind == "nats" { // it takes a token there
			login = group("user")
		} else if kind == "redis" || kind == "s3" { // redis-cli takes a password there
			return r, false
		}
	}
	if group("user").String() != "" && strings.Contains(group("address").String(), "://") {
		return r, false // a further server of NATS without the login
	}
	parameter, ok := findPassword(parameters, fromFile, isParameter)
	// JDBC and .NET put their parameters after a ;, and a password may be among them under any name.
	if address := decoded(group("address").String()); !ok || secretName.MatchString(address) || strings.Contains(address, ";") {
		return r, false
	}
	// Behind Sentinel, the password of the login is that of Sentinel. A driver takes only one from its
	// context, so this one stays. Its grammar is too narrow for the driver to misread it.
	if kind == "redis" && strings.Contains("&"+parameters.String(), "&master_name=") {
		if _, err := url.Parse(text); err != nil {
			return r, false
		}
		login = span{}
	}
	switch {
	case login.isEmpty() && parameter.isEmpty():
		return reading{rest: text}, true
	case login.isEmpty():
		return parameter.cutEscaped()
	case !parameter.isEmpty():
		return r, false
	case pattern == mysqlDSN:
		return reading{login.String(), login.replaced()}, true
	case strings.Contains(login.String(), "+") && strings.Contains(group("address").String(), "("):
		return r, false // golang-migrate's form reads it as a space
	}
	return login.cutEscaped()
}

func patternFor(kind, text string) *regexp.Regexp {
	switch {
	case kind == "sqlite", kind == "kubernetes", kind == "memory":
		return localURL
	case kind == "mysql" && !strings.HasPrefix(strings.ToLower(text), "mysql://"):
		return mysqlDSN
	}
	return serverURL
}

// withOneLogin turns nats://LOGIN@a,nats://LOGIN@b into nats://LOGIN@a,b, which means the same.
func withOneLogin(text string) string {
	start := text[:strings.Index(text, "@")+1]
	if start == "" || strings.Count(text, "://") != strings.Count(text, start) {
		return text
	}
	return strings.ReplaceAll(text, ","+start, ",")
}

// findPassword returns the value of the parameter password, if there is one, and whether all other
// parameters are harmless.
func findPassword(parameters span, fromFile bool, isParameter func(string) bool) (password span, ok bool) {
	const name = "password="
	var others []string
	start := parameters.start
	for parameter := range strings.SplitSeq(parameters.String(), "&") {
		switch {
		case strings.HasPrefix(parameter, name) && password.text == "":
			password = span{parameters.text, start + len(name), start + len(parameter)}
		case !isHarmless(decoded(parameter)):
			return span{}, false
		default:
			others = append(others, parameter)
		}
		start += len(parameter) + len("&")
	}
	if password.text == "" || fromFile {
		return password, true
	}
	// A parameter that the driver does not know may be the rest of a password with an &.
	isUnknown := func(parameter string) bool {
		m := nameOfPair.FindStringSubmatch(parameter)
		return m == nil || !isUser(m[1]) && (isParameter == nil || !isParameter(m[1]))
	}
	// Some drivers read a + as a space, or end a value at one of the others.
	return password, !strings.ContainsAny(password.String(), "+#; ") && !slices.ContainsFunc(others, isUnknown)
}

func isUser(name string) bool { return name == "user" || name == "username" }

// isHarmless reports whether a decoded NAME=VALUE has no secret.
func isHarmless(parameter string) bool {
	name, value, _ := strings.Cut(parameter, "=")
	switch {
	case fileParameter.MatchString(parameter), switchParameter.MatchString(parameter):
		return true
	case name == "simba_direct" && strings.Contains(value, "://"):
		direct, ok := readPlain("postgres", value, false, nil)
		return ok && direct.password == ""
	case isUser(name): // may be user@server
		return !secretName.MatchString(value) && !strings.Contains(value, ":")
	}
	return !secretName.MatchString(parameter) && !strings.Contains(parameter, "@")
}

// decoded returns a text without its escapes, or as it is if one is invalid.
func decoded(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// span is a part of a URL.
type span struct {
	text       string
	start, end int
}

func (s span) String() string   { return s.text[s.start:s.end] }
func (s span) isEmpty() bool    { return s.start == s.end }
func (s span) replaced() string { return s.text[:s.start] + standIn + s.text[s.end:] }

// cutEscaped returns the reading in which s is a password with escapes, unless one is invalid.
func (s span) cutEscaped() (reading, bool) {
	password, err := url.PathUnescape(s.String())
	return reading{password, s.replaced()}, err == nil && !strings.Contains(password, "\x00")
}
