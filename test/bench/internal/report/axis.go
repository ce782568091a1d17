package report

import (
	"cmp"
	"math"
)

// axis maps values to positions. It is logarithmic unless it starts at zero.
type axis struct {
	low, high float64
	from, to  float64
}

func (a axis) position(v float64) float64 {
	if a.low > 0 {
		return a.from + (a.to-a.from)*math.Log(v/a.low)/math.Log(a.high/a.low)
	}
	return a.from + (a.to-a.from)*v/cmp.Or(a.high, 1)
}

// ticks returns round values on the axis.
func (a axis) ticks() (all []float64) {
	if a.low > 0 {
		for v := math.Pow(10, math.Ceil(math.Log10(a.low))); v <= a.high; v *= 10 {
			all = append(all, v)
		}
		return all
	}
	step := math.Pow(10, math.Floor(math.Log10(cmp.Or(a.high, 1))))
	if a.high < 3*step {
		step /= 2
	}
	for n := 0.0; n*step <= a.high; n++ {
		all = append(all, n*step)
	}
	return all
}
