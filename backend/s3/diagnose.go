package s3

import (
	"context"
	neturl "net/url"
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
	if b.full.Load() {
		findings = append(findings, backend.Finding{Check: "space", Status: backend.Problem,
			Text: "the server refuses writes, as it does when the bucket is full", Advice: quotaAdvice})
	}
	findings = append(findings, b.survival()...)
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
			Text:   "a lifecycle rule deletes job records, and the objects of leases even while they are held",
			Advice: "exclude the prefix " + b.prefix + " from the rule"})
	}
	return findings, nil
}

// survival returns the findings for a crash and a failover. The protocol does not show how a server
// stores objects, so only Amazon's endpoints are known to be safe.
func (b *bucket) survival() []backend.Finding {
	if endpoint := b.client.Options().BaseEndpoint; endpoint == nil || isAmazon(*endpoint) {
		return []backend.Finding{
			{Check: "crash", Status: backend.OK, Text: "leases and job records survive: Amazon S3 stores an object redundantly before it confirms"},
			{Check: "failover", Status: backend.OK,
				Text: "leases and job records survive within the region; a bucket that replication fills is a different store"},
		}
	}
	const loss = ", which clients cannot read; otherwise two processes can own a lease, and job records go back"
	return []backend.Finding{
		{Check: "crash", Status: backend.Warning,
			Text:   "leases and job records survive only if the server syncs each object before it confirms" + loss,
			Advice: "check the server's setting for fsync; if it is on, ignore this"},
		{Check: "failover", Status: backend.Warning,
			Text:   "leases and job records survive only if the server replicates objects and metadata before it confirms" + loss,
			Advice: "check the server's setting for replication; if it is synchronous, or there is one server, ignore this"},
	}
}

func isAmazon(endpoint string) bool {
	u, err := neturl.Parse(endpoint)
	return err == nil && (strings.HasSuffix(u.Hostname(), ".amazonaws.com") || strings.HasSuffix(u.Hostname(), ".amazonaws.com.cn"))
}
