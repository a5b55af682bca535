package export

import (
	"io"
	"strings"
	"testing"
)

func TestDocumentsStopReadingAtTheValueLimit(t *testing.T) {
	for start, form := range map[string]form{`[{"key":"`: formConsul, `{"header":"`: formEtcd, `{"`: formEtcd} {
		text := start + strings.Repeat("x", 2*valueMax)
		d := &documents{source: &source{SectionReader: io.NewSectionReader(strings.NewReader(text), 0, int64(len(text)))}}
		err := d.read(form)
		if err == nil || !strings.Contains(err.Error(), "longer than 12 MiB") || d.next > int64(len(start)+valueMax) {
			t.Errorf("%s: %v after reading %d bytes", start, err, d.next)
		}
	}
}
