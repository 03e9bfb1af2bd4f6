package collections

import (
	"errors"
	"fmt"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

const (
	// cronFields are those of a crontab. As there, a day counts if its date or its day of the week is named.
	cronFields = cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.DowOrDom
	// cronYears is longer than the time between two times of any line: 29 February can take 40 years to be a Sunday again.
	cronYears = 50
	allHours  = 1<<24 - 1
)

// cronTimes returns the times of a cron line in a zone.
func cronTimes(line, zone string) (times, error) {
	if strings.Contains(line, "TZ=") {
		return nil, errors.New("name the time zone in Zone, not in Cron")
	}
	location, err := time.LoadLocation(zone)
	if location == time.Local {
		return nil, errors.New("each member may have another local zone: name one, such as Europe/Berlin")
	}
	if err != nil {
		return nil, fmt.Errorf("the zone %q is unknown: use a name such as Europe/Berlin, and import time/tzdata if the system has no zones", zone)
	}
	parsed, err := cron.MustNewParser(cronFields).WithMaxSearchYears(cronYears).Parse(line)
	if err != nil {
		return nil, fmt.Errorf("the cron line %q is not minute (0-59), hour (0-23), day, month and day of the week: %w", line, err)
	}
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return nil, fmt.Errorf("the cron line %q has no times of the day: use Interval", line)
	}
	if spec.Location = location; spec.Next(time.Unix(0, 0)).IsZero() {
		return nil, fmt.Errorf("the cron line %q names a day that does not exist", line)
	}
	return func(t time.Time) time.Time {
		for t = spec.Next(t.In(location)); spec.Hour&allHours != allHours && repeated(t); {
			t = spec.Next(t)
		}
		return t
	}, nil
}

// repeated reports whether the clocks of a time's zone have just been set back, and have shown it before.
func repeated(t time.Time) bool {
	change, _ := t.ZoneBounds()
	_, before := change.Add(-time.Second).Zone()
	_, now := t.Zone()
	return !change.IsZero() && t.Sub(change) < time.Duration(before-now)*time.Second
}
