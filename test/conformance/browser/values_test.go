package browser

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
)

// protoField encodes a length-delimited protobuf field.
func protoField(number byte, content ...string) string {
	all := strings.Join(content, "")
	return string(binary.AppendUvarint([]byte{number<<3 | 2}, uint64(len(all)))) + all
}

// TestValueFormats: formatting changes only whitespace, and malformed or huge values get less formatting.
func TestValueFormats(t *testing.T) {
	const stored = `{"z":18446744073709551615,"z":[1.0E3,{},"\u00e9<b>` + "\u202e" + `"]}`
	const indented = `{
  "z": 18446744073709551615,
  "z": [
    1.0E3,
    {},
    "\u00e9<b>\u{202e}"
  ]
}`
	const yaml = "# note\nport:   0x1F\nhosts:\n  - 'a'\n"
	f := protoField
	created := string(binary.AppendUvarint([]byte{1 << 3}, 1_700_000_000))
	meta := f(1, f(1, "web"), f(3, "shop"), f(8, created), f(11, f(1, "app"), f(2, "cart")))
	pod := "k8s\x00" + f(1, f(1, "v1"), f(2, "Pod")) + f(2, meta, f(2, f(2, f(2, "nginx:1"))))
	const plain = `!document.querySelector("#key .object, #key pre span")`

	c := startCluster(t)
	b := c.open(1280, asItIs)
	show := func(key, value, condition string) {
		t.Helper()
		c.put(key, value)
		b.js(fmt.Sprintf(`location.hash = "key=%s"`, key))
		b.await(hasTexts("#key h2", key) + ` && Boolean(document.querySelector("#key pre")) && ` + condition)
	}
	show("yaml", yaml, hasTexts("#key pre", yaml)+" && "+hasTexts("#key pre .property", "port|hosts"))
	show("pod", pod, hasTexts("#key h3, #key dd", "Pod web|v1|shop|2023-11-14T22:13:20Z|app=cart")+" && "+
		says("key", `2: "nginx:1"`))
	show("truncated", pod[:len(pod)-1], plain+" && "+says("key", "6b 38 73 00"))
	show("custom", `{"apiVersion":"x/v1","kind":"Cert","metadata":{"name":"tls"}}`, hasTexts("#key h3", "Cert tls"))
	show("secret", "k8s:enc:aescbc:v1:key1:\x00\xff", hasTexts("#key dd", "aescbc v1|key1"))
	show("invalid", `{"a":1,}`, plain+" && "+hasTexts("#key pre", `{"a":1,}`))
	show("deep", strings.Repeat("[", 400_000)+strings.Repeat("]", 400_000),
		says("key", "Show more")+` && document.querySelector("#key pre").textContent.length < 30000`)

	show("json", stored, hasTexts("#key pre", indented)+" && "+hasTexts("#key .number", "18446744073709551615|1.0E3"))
	b.press("Edit")
	b.await(fmt.Sprintf(`document.querySelector("#key textarea").value === %q`, stored))
	b.press("Cancel")
	b.await(hasTexts("#key pre", indented))
	b.js(`document.querySelector("#key [data-name=Raw]").click()`)
	b.await(hasTexts("#key pre", strings.Replace(stored, "\u202e", `\u{202e}`, 1)))
}
