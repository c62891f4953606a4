package redact

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/simba-go/simba/internal/redact/hide"
)

var (
	// publicName matches the parameters of the drivers that name a file, a public key or a method.
	publicName = regexp.MustCompile(`(?i)^(?:(?:ssl[-_]?)?key(?:[-_]?file)?|passfile|password_file|` +
		`serverPubKey|password_encryption)$`)
	// notAName matches a private key in the place of its file, and a value that includes a further
	// parameter or a login because a separator is wrong.
	notAName = regexp.MustCompile(`BEGIN|^[A-Za-z0-9+][A-Za-z0-9+/ ]{39,}$|=|:.*@`)
	// passwordName matches the parameters whose value is a secret, whatever it is.
	passwordName = regexp.MustCompile(`(?i)(?:pass(?:word|wd|phrase)?|pwd|secret|token)$`)
	// switchValue matches the values of switches and of small settings.
	switchValue = regexp.MustCompile(`(?i)^(?:true|false|on|off|yes|no|\d{1,3})$`)
)

// secretParameters returns the values of those parameters of a URL that are secrets. It leaves out
// what the drivers use for something else, such as allowNativePasswords=true. A name that no driver
// knows still counts if it suggests a secret, because it may be a misspelled password.
func secretParameters(rawURL string) (values []string) {
	for _, m := range hide.Parameter.FindAllStringSubmatch(rawURL, -1) {
		name, _, _ := strings.Cut(m[0], "=")
		value := m[1]
		if plain, err := url.PathUnescape(value); err == nil {
			value = plain
		}
		value = strings.Trim(value, "'")
		isName := publicName.MatchString(name) && !notAName.MatchString(value)
		isSwitch := switchValue.MatchString(value) && !passwordName.MatchString(name)
		if !isName && !isSwitch {
			values = append(values, m[1])
		}
	}
	return values
}
