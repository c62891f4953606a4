package redact

import (
	"fmt"
	"strings"
	"testing"
)

func TestArguments(t *testing.T) {
	for _, arg := range []string{
		"postgres://app:QZQZ@db/app", "-store=redis://:QZ@QZ/Q@db", `mysql://a:Q"Z'Q\Z@db`, "nats://QZQZ@db", "app:QZQZ@tcp(db)/app",
		"host=db password='QZ QZ'", `host=db password = 'Q\'Z QZ'`, `host=db password=Q&Z;Q\ Z`,
		"redis://a:QZ@db?x=1&password=ZQ&sentinel_password=QQ", "'redis://üüü:QZäQZ@db'\r",
	} {
		texts := []string{"got " + arg + " and " + arg}
		for n := range len(arg) + 1 {
			texts = append(texts, fmt.Sprintf("got %.*q", n, arg))
		}
		for _, text := range texts {
			if got := Arguments(text, []string{"status", arg}); strings.ContainsAny(got, "QZ") {
				t.Errorf("%s: got %s", text, got)
			}
		}
	}
	if got, want := Arguments(`a bad "redis://u:a@db"`, []string{"redis://u:a@db"}), `a bad "redis://u:xxxxx@db"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
