// Package reporttest checks reports in tests.
package reporttest

import (
	"bytes"
	"encoding/xml"
	"errors"
	"image"
	"io"
	"strconv"
	"strings"
	"testing"
)

// CheckPage checks that the page is well formed, loads no external resources, and has its points within area.
func CheckPage(t *testing.T, page []byte, area image.Rectangle) {
	t.Helper()
	limits := map[string][2]float64{
		"cx": {float64(area.Min.X), float64(area.Max.X)}, "cy": {float64(area.Min.Y), float64(area.Max.Y)},
	}
	for d := xml.NewDecoder(bytes.NewReader(page)); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		e, _ := token.(xml.StartElement)
		for _, a := range e.Attr {
			v, _ := strconv.ParseFloat(a.Value, 64)
			limit, isLimited := limits[a.Name.Local]
			if a.Name.Local == "src" || a.Name.Local == "href" || strings.Contains(a.Value, "NaN") ||
				strings.Contains(a.Value, "Inf") || isLimited && (v < limit[0] || v > limit[1]) {
				t.Errorf("<%s %s=%q>", e.Name.Local, a.Name.Local, a.Value)
			}
		}
	}
}
