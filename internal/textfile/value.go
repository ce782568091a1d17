package textfile

import (
	"errors"
	"fmt"
	"unicode"
)

// CheckValue rejects a name or a path that has more characters than its author is likely to have meant. Its error
// completes a sentence, and does not quote the value, which may have a secret.
func CheckValue(value string) error {
	if err := checkConversion(value); err != nil || value == "" {
		return err
	}
	runes := []rune(value)
	first, last := runes[0], runes[len(runes)-1]
	for _, r := range []rune{first, last} {
		if unicode.In(r, unicode.White_Space, unicode.Cf) {
			return fmt.Errorf("starts or ends with white space or an invisible character (%U): remove it", r)
		}
	}
	if len(runes) > 1 && unicode.Is(unicode.Quotation_Mark, first) && unicode.Is(unicode.Quotation_Mark, last) {
		return errors.New("has quotes that would be part of it: remove them")
	}
	return nil
}
