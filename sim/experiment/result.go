package experiment

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
)

// Result is the result of one experiment. Its methods need one that [Experiment.Run] has returned.
type Result struct {
	Kind       string            `json:"kind"`         // the parameter that varies
	By         string            `json:"by,omitempty"` // the second one
	Seed       uint64            `json:"seed"`         // of the first simulation of each value
	Version    string            `json:"version"`      // of Simba, as the build has recorded it
	Parameters map[string]string `json:"parameters"`   // those that do not vary
	Points     []Point           `json:"points"`       // by their values

	parameter   *parameter
	base        Setup
	simulations map[pointKey][]measure
}

// version returns the version of Simba's module in this program, or "(devel)" if the build has
// recorded none.
func version() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if m.Path == "github.com/simba-go/simba" {
				return cmp.Or(cmp.Or(m.Replace, m).Version, "(devel)")
			}
		}
	}
	return "(devel)"
}

// metrics returns the names of the metrics of [Trial.Record], in order.
func (r *Result) metrics() []string {
	all := make(map[string]float64)
	for _, p := range r.Points {
		maps.Copy(all, p.Metrics)
	}
	return slices.Sorted(maps.Keys(all))
}

// Save writes the result into a folder as CSV, JSON and SVG, and returns the path of these files
// without the extension. They are named after the parameters. If a different result has that name,
// a number is added, so no result is overwritten.
//
// A fourth file, with the extension .samples.csv, has each sample with the seed of its simulation.
func (r *Result) Save(folder string) (path string, err error) {
	var table, samples bytes.Buffer
	asJSON, err := json.MarshalIndent(r, "", "  ")
	if err := errors.Join(err, r.WriteCSV(&table), r.writeSamples(&samples), os.MkdirAll(folder, 0o777)); err != nil {
		return "", err
	}
	name := regexp.MustCompile(`[^\pL\pN]+`).ReplaceAllString(strings.TrimSpace(r.Kind+" "+r.By), "-")
	path = filepath.Join(folder, name)
	files := map[string][]byte{
		".csv": table.Bytes(), ".samples.csv": samples.Bytes(), ".json": append(asJSON, '\n'), ".svg": []byte(r.figure()),
	}
	for n := 2; ; n++ {
		if err := writeAllNew(path, files); err == nil {
			return path, nil
		} else if !errors.Is(err, fs.ErrExist) {
			return "", err
		}
		path = filepath.Join(folder, fmt.Sprint(name, "-", n))
	}
}

// writeAllNew calls writeNew for each extension. It adds no file to those of a different result.
func writeAllNew(path string, files map[string][]byte) error {
	for extension, data := range files {
		if old, err := os.ReadFile(path + extension); err == nil && !bytes.Equal(old, data) {
			return fs.ErrExist
		}
	}
	for _, extension := range slices.Sorted(maps.Keys(files)) {
		if err := writeNew(path+extension, files[extension]); err != nil {
			return err
		}
	}
	return nil
}

// writeNew creates a file. The error matches [fs.ErrExist] if one exists with different data.
func writeNew(path string, data []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// WriteSVG writes a figure with up to four charts. It leaves out what was never measured. Bars show
// the 5th to 95th percentile of the simulations, or of the samples of [Trial.Record].
func (r *Result) WriteSVG(w io.Writer) error {
	_, err := io.WriteString(w, r.figure())
	return err
}

// WriteCSV writes a row for each point: its fields by their names in JSON, its metrics, the seed, the
// version, and the other parameters with the prefix "setup_".
func (r *Result) WriteCSV(w io.Writer) error {
	rows, metrics := make([][]string, 1+len(r.Points)), r.metrics()
	for i, p := range r.Points {
		rows[0] = nil
		add := func(name string, value any) {
			rows[0], rows[i+1] = append(rows[0], name), append(rows[i+1], fmt.Sprint(value))
		}
		for field, value := range reflect.ValueOf(p).Fields() {
			if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); value.Kind() != reflect.Map {
				add(name, value)
			}
		}
		for _, name := range metrics {
			add(name, p.metric(name, "%v", ""))
		}
		add("seed", r.Seed)
		add("version", r.Version)
		for _, name := range slices.Sorted(maps.Keys(r.Parameters)) {
			add("setup_"+name, r.Parameters[name])
		}
	}
	return csv.NewWriter(w).WriteAll(rows)
}

// metric formats the mean of a metric, and returns missing if the point has no sample of it.
func (p *Point) metric(name, format, missing string) string {
	if mean, ok := p.Metrics[name]; ok {
		return fmt.Sprintf(format, mean)
	}
	return missing
}
