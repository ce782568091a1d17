package remedy

// Carrier is an error that knows all steps in its text. [Of] does not search the errors that it wraps.
type Carrier interface{ Steps() Remedy }

var _ Carrier = (*carrier)(nil)

type carrier struct {
	text  string
	steps Remedy
}

func (c *carrier) Error() string { return c.text }
func (c *carrier) Steps() Remedy { return c.steps }

// Err returns an error with the remedy's text. Format it with %w, or [Of] cannot find the steps.
func (r Remedy) Err() error { return r.In(r.String()) }

// In returns an error with a text that already includes the remedy's, such as one from another process.
func (r Remedy) In(text string) error { return &carrier{text, r} }

type (
	wrapper      interface{ Unwrap() error }
	multiWrapper interface{ Unwrap() []error }
)

// Of returns the steps that the text of err advises.
func Of(err error) (steps Remedy) {
	switch err := err.(type) {
	case Carrier:
		return err.Steps().Actions()
	case wrapper:
		return Of(err.Unwrap())
	case multiWrapper:
		for _, inner := range err.Unwrap() {
			steps = append(steps, Of(inner)...)
		}
	}
	return steps
}
