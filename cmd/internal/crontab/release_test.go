package crontab

import "testing"

func TestFailoverNamesIgnoreOnlyTheRelease(t *testing.T) {
	config := Config{Failover: true, Zone: func() (string, error) { return "UTC", nil }}
	for _, test := range []struct {
		a, b string
		same bool
	}{
		{"releases/101", "releases/102", true},
		{"20270104023000", "20270105110000", true},
		{"shop-1.2.3", "shop-1.3.0", true},
		{"3f9c2ab", "77d01ce", true},
		{"tenants/101", "tenants/102", false},
		{"shop/releases/1", "blog/releases/1", false},
	} {
		a, b := "@daily cd /srv/"+test.a+" && report\n", "@daily cd /srv/"+test.b+" && report\n"
		jobA, jobB := Parse([]byte(a), config).Jobs[0], Parse([]byte(b), config).Jobs[0]
		if (jobA.Name == jobB.Name) != test.same || jobA.SpreadName == jobB.SpreadName {
			t.Errorf("%+v: got %+v and %+v", test, jobA, jobB)
		}
		if both := Parse([]byte(a+b), config).Jobs; both[0].Name == both[1].Name {
			t.Errorf("%+v: two lines of one file share a name", test)
		}
	}
}
