package hide

import "testing"

func TestExceptLinks(t *testing.T) {
	for text, want := range map[string]string{
		"see https://tickets.example/INC-42#c3, then http://x:8080/a?b=c": "",
		"HTTPS://blog.example/@ann?to=a@b":                                "",
		"https://ann:hunter2@x/a":                                         "https://[hidden]@x/a",
		"https://ann:hun ter@2@x/a":                                       "https://[hidden]@x/a",
		"https://ann:hun/ter2@x/a":                                        "https://[hidden]@x/a",
		"https://ghp_abc@x/a":                                             "https://[hidden]@x/a",
		"https://x/a?token=t&sig=s&X-Amz-Signature=s&b=c":                 "https://x/a?[hidden]&[hidden]&[hidden]&b=c",
		"https://x/?db=redis://u:hunter2@db":                              "https://x/?db=[hidden]",
		"redis://db and password=hunter2":                                 "[hidden] and [hidden]",
	} {
		if got := ExceptLinks(text); got != want && (want != "" || got != text) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestControlsAndQuote(t *testing.T) {
	const scripts = "障害\u3000対応 prix\u00a0: می\u200cشود 👩\u200d💻"
	if got := Controls(scripts + "\x1b[2J\r\n\u009b\u202e\xff"); got != scripts+"\ufffd[2J  \ufffd\ufffd\ufffd" {
		t.Errorf("got %q", got)
	}
	if got := Quote(scripts + "\x1b\"\\\u202e"); got != `"`+scripts+`\x1b\"\\\u202e"` {
		t.Errorf("got %s", got)
	}
}

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		"dial redis://u:it's@host/0 failed": "dial [hidden] failed",
		"host=h sslpassword=a key=b user=u": "host=h [hidden] [hidden] user=u",
		"password='two words' user=u":       "[hidden] user=u",
		"open postgres://u:a b@host/db: no": "open [hidden] no",
		"open u:p@ss@tcp(db:3306)/app":      "open [hidden]/app",
		"open u:p@(db:3306)/app":            "open [hidden]/app",
		"open u:p@/app":                     "open [hidden]/app",
		`{"dsn":"u:p@tcp(db)/app"}`:         `{"dsn":"[hidden]/app"}`,
		"from:ann@example.com(Ann) bounced": "from:ann@example.com(Ann) bounced",
		`no module {"path":"@/lib"}`:        `no module {"path":"@/lib"}`,
		`password="a b" user=u`:             "[hidden] user=u",
		`got {"api_token": "a\"b"}`:         `got {"[hidden]}`,
		"sent Authorization: Basic dTpw":    "sent [hidden]",
		"password authentication failed":    "password authentication failed",
		"dial tcp 127.0.0.1:1: refused":     "dial tcp 127.0.0.1:1: refused",
	} {
		if got := Text(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
