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
