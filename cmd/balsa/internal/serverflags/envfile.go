package serverflags

import (
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// The syntax is that of EnvironmentFile= in systemd.exec(5). Unlike a shell, systemd expands nothing, and keeps a "#"
// or a quote inside an unquoted value.

const blanks = " \t"

var (
	variableName = lazyregexp.New(`^[A-Za-z_]\w*$`)
	// A line with these characters would set a variable in a shell, or was meant to.
	mentionsSetting = lazyregexp.New(`(ETCD|BALSA)_[A-Z]|` + daemonArgs)
	lineBreaks      = strings.NewReplacer("\r\n", "\n", "\r", "\n")

	errOpenQuote = errors.New("a quote is not closed: close it")
)

// parseEnvironmentFile returns the variables that a file sets. Of several values, the last wins.
func parseEnvironmentFile(text string) (map[string]string, error) {
	text = lineBreaks.Replace(text)
	variables := map[string]string{}
	for rest := text; rest != ""; {
		next, err := readAssignment(rest, variables)
		if err != nil {
			before := strings.TrimSuffix(text, rest)
			return nil, fmt.Errorf("line %d: %w", 1+strings.Count(before, "\n"), err)
		}
		rest = next
	}
	return variables, nil
}

// readAssignment reads the first line of text, with its continuation lines.
func readAssignment(text string, variables map[string]string) (rest string, err error) {
	line, rest, _ := strings.Cut(text, "\n")
	key, _, hasValue := strings.Cut(line, "=")
	name := strings.Trim(key, blanks)
	switch invalid := textfile.CheckLine(line); {
	case strings.HasPrefix(name, "#"), strings.HasPrefix(name, ";"):
	case invalid != nil: // or a setting would be skipped as another program's line
		err = fmt.Errorf("it %w", invalid)
	case hasValue && variableName().MatchString(name):
		variables[name], rest, err = cutValue(text[len(key)+1:])
	case mentionsSetting().MatchString(name):
		err = errors.New(`systemd ignores this line: remove it, or write NAME=VALUE. If a shell reads the file, ` +
			`load it into this command's environment, and pass "--" instead`)
	}
	return rest, err
}

// cutValue reads any number of quoted parts, and then the remainder of their last line.
func cutValue(text string) (value, rest string, err error) {
	var all strings.Builder
	rest = strings.TrimLeft(text, blanks)
	for startsWithQuote(rest) {
		rest, err = readQuoted(rest, &all)
		if err != nil {
			return "", "", err
		}
		rest = strings.TrimLeft(rest, blanks)
	}
	unquoted, rest := cutUnquoted(rest)
	return all.String() + unquoted, rest, nil
}

func startsWithQuote(text string) bool {
	return strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'")
}

// readQuoted appends the quoted string at the start of text to value.
func readQuoted(text string, value *strings.Builder) (rest string, _ error) {
	quote := text[0]
	for i := 1; i < len(text); i++ {
		isEscape := quote == '"' && text[i] == '\\' && i+1 < len(text)
		switch {
		case text[i] == quote:
			return text[i+1:], nil
		case isEscape && text[i+1] == '\n':
			i++
		case isEscape && strings.IndexByte("\"\\`$", text[i+1]) >= 0:
			i++
			value.WriteByte(text[i])
		default:
			value.WriteByte(text[i])
		}
	}
	return "", errOpenQuote
}

func cutUnquoted(text string) (value, rest string) {
	var read []byte
	length, isEscaped := 0, false // length excludes trailing blanks
	for i, c := range []byte(text) {
		switch {
		case isEscaped:
			if c != '\n' {
				read = append(read, c)
			}
			length, isEscaped = len(read), false
		case c == '\\':
			isEscaped = true
		case c == '\n':
			return string(read[:length]), text[i+1:]
		case c == ' ', c == '\t':
			read = append(read, c)
		default:
			read = append(read, c)
			length = len(read)
		}
	}
	return string(read[:length]), ""
}

// splitWords splits the value of a $VARIABLE in ExecStart= into arguments.
func splitWords(text string) (words []string, _ error) {
	for {
		text = strings.TrimLeft(text, blanks+"\n")
		if text == "" {
			return words, nil
		}
		word, rest, err := cutWord(text)
		if err != nil {
			return nil, err
		}
		words, text = append(words, word), rest
	}
}

func cutWord(text string) (_, rest string, err error) {
	var word strings.Builder
	for text != "" && !strings.ContainsAny(text[:1], blanks+"\n") {
		switch {
		case startsWithQuote(text):
			text, err = readQuoted(text, &word)
		case text[0] == '\\' && len(text) > 1:
			word.WriteByte(text[1])
			text = text[2:]
		default:
			word.WriteByte(text[0])
			text = text[1:]
		}
	}
	return word.String(), text, err
}
