// Package s3 keeps leases as objects in a bucket of Amazon S3, or of a compatible server that has conditional writes. See
// docs/backends/s3.md for the limits, the costs and the permissions.
//
// # Compatible servers
//
// To run the conformance suite on a server, set the credentials, and run this in a clone:
//
//	SIMBA_TEST_S3='s3://my-test-bucket?endpoint=https://minio:9000' \
//		go -C backend/s3 test -run TestConformance -timeout 1h .
//
// Cloudflare R2 and MinIO have no conditional deletions. One empty object then stays for each name,
// and simba jobs makes a further request for each 1,000 keys of Once. The conditions of SeaweedFS
// 4.09 are not atomic, and Google Cloud Storage and Garage lack those of S3.
//
// The store trusts the answer NoSuchKey. A server that gives it after an error of its storage, as
// MinIO can for a damaged object, makes a completed key run again.
//
// # A full bucket
//
// Clients make room by removing expired keys. That needs conditional deletions, so on MinIO, raise
// the quota. On SeaweedFS, a full bucket answers InternalError, and stays read-only afterwards. Run
// this in weed shell:
//
//	lock
//	volume.vacuum -garbageThreshold=0.01
//	unlock
//	s3.bucket.quota.enforce -apply
package s3
