package s3

import (
	"encoding/xml"
	"strings"
	"sync/atomic"
)

const (
	defaultRegion  = "us-east-1"
	snowballRegion = "snowball" // an AWS Snowball device that has neither GetBucketLocation nor ListObjectsV2
)

// s3Region is the region of a bucket.
type s3Region struct {
	configured string // may be empty
	isFixed    bool   // the URL or the endpoint names it; AWS_REGION may be only the host's region
	reported   atomic.Pointer[string]
}

// get returns "" if the region is unknown.
func (r *s3Region) get() string {
	if reported := r.reported.Load(); reported != nil {
		return *reported
	}
	return r.configured
}

func (r *s3Region) set(region string) { r.reported.Store(&region) }

// correct adopts and returns the region that an error names, if any.
func (r *s3Region) correct(e *s3Error) string {
	switch {
	case r.isFixed:
	case e.otherRegion != "":
		r.set(e.otherRegion)
		return e.otherRegion
	case e.mayBeWrongRegion():
		r.reported.Store(nil) // or a wrong guess would last until a restart
	}
	return ""
}

// decodeLocation reads a response to GetBucketLocation. If the store denies or lacks that, it guesses.
func decodeLocation(r *s3Response) (string, error) {
	var location struct {
		XMLName xml.Name `xml:"LocationConstraint"`
		Text    string   `xml:",chardata"`
	}
	if r.isSuccess() && xml.Unmarshal(r.body, &location) == nil {
		switch region := strings.TrimSpace(location.Text); region {
		case "":
			return defaultRegion, nil
		case "EU":
			return "eu-west-1", nil
		default:
			return region, nil
		}
	}
	switch e := r.failure(); {
	case e.otherRegion != "":
		return e.otherRegion, nil
	case e.code == "NotImplemented" && r.header.Get("Server") == "AmazonSnowball":
		return snowballRegion, nil
	case e.isBusy():
		return "", e
	}
	return defaultRegion, nil
}
