package output

import (
	"strings"
	"testing"
)

func TestHidingVariables(t *testing.T) {
	for variable, isHidden := range map[string]bool{
		"API_TOKEN=tiger7": true, "PGPASSWORD=tiger7": true, "MYSQL_PWD=tiger7": true, "SECRET_KEY_BASE=a=b c": true,
		"STRIPE_KEY=tiger7": true, "APIKEY=tiger7": true, "REDISCLI_AUTH=tiger7": true, "db_pass=1234": true,
		"PWD=/home/app": false, "TOKEN_FILE=/run/token": false, "SSH_AUTH_SOCK=/tmp/agent": false, "KEYBOARD=qwerty": false,
		"AUTHOR=someone": false, "USE_TOKEN=true": false, "PASSES=3": false, "MAX_TOKENS=4096": false,
		"TOKEN_TTL=86400": false, "API_TOKEN=1234567": true, "API_TOKEN=": false,
	} {
		_, value, _ := strings.Cut(variable, "=")
		text := "got " + value + " twice: " + value
		want := text
		if isHidden {
			want = "got xxxxx twice: xxxxx"
		}
		if got := HidingVariables(strings.ToUpper, []string{variable})(text); got != strings.ToUpper(want) {
			t.Errorf("%s: got %q, want %q in upper case", variable, got, want)
		}
	}
}

func TestHidingEachLineOfAVariable(t *testing.T) {
	hide := HidingVariables(strings.TrimSpace, []string{"PRIVATE_KEY={\r\n  tiger7\r\n\r\n  lion8\n}\n"})
	for line, want := range map[string]string{"got tiger7": "got xxxxx", "lion8": "xxxxx", "{}": "{}"} {
		if got := hide(line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
