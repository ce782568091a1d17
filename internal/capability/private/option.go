package private

// Option is embedded, under an unexported alias, by a public configuration that also takes a T from Balsa's other
// packages.
type Option[T any] struct{ value T }

func (o *Option[T]) option() *T { return &o.value }

// OptionOf returns the T in a configuration that embeds an Option.
func OptionOf[T any](config interface{ option() *T }) *T { return config.option() }
