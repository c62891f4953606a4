package s3

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend"
)

// Diagnose implements [backend.Diagnoser]. It reads the settings of the bucket from the headers of
// an object, which needs no further permission.
func (b *bucket) Diagnose(ctx context.Context) (findings []backend.Finding, err error) {
	if b.checked.Load() {
		f := backend.Finding{Check: "conditions", Status: backend.OK, Text: "the server obeys the conditions of writes and deletions"}
		if !b.deletesIfMatch {
			f.Text = "the server obeys the conditions of writes, but not of deletions: an empty object stays for each name"
		}
		findings = append(findings, f)
	}
	output, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.name, Key: b.object("store/state")})
	if errorCode(err) == "NoSuchKey" {
		return findings, nil
	}
	if err != nil {
		return nil, explainDenial(err)
	}
	defer output.Body.Close()
	if id := aws.ToString(output.VersionId); id != "" && id != "null" {
		findings = append(findings, backend.Finding{Check: "versioning", Status: backend.Warning,
			Text:   "the bucket keeps each renewal as an old version",
			Advice: "suspend versioning, or let a lifecycle rule delete old versions"})
	}
	if strings.Contains(aws.ToString(output.Expiration), "expiry-date") {
		findings = append(findings, backend.Finding{Check: "lifecycle", Status: backend.Problem,
			Text:   "a lifecycle rule deletes the objects of leases, even while they are held",
			Advice: "exclude the prefix " + b.prefix + " from the rule"})
	}
	return findings, nil
}
