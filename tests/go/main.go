// Runs one task with iceberg-go on a table with the columns id and total, for
// tests/lake/test_clients.py.
//
// Usage: iceberg-go URI WAREHOUSE NAMESPACE.TABLE read | create ID | append ID | expire
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"
)

var schema = iceberg.NewSchema(0,
	iceberg.NestedField{ID: 1, Name: "id", Type: iceberg.PrimitiveTypes.Int64},
	iceberg.NestedField{ID: 2, Name: "total", Type: iceberg.PrimitiveTypes.Float64})

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// Appends one row, whose total is ten times its id.
func add(ctx context.Context, to *table.Table, id string) {
	row := fmt.Sprintf(`[{"id": %s, "total": %d}]`, id, 10*must(strconv.Atoi(id)))
	columns := must(table.SchemaToArrowSchema(to.Schema(), nil, false, false))
	rows := must(array.TableFromJSON(memory.DefaultAllocator, columns, []string{row}))
	must(to.AppendTable(ctx, rows, 100, nil))
}

func show(rows arrow.Table) {
	for reader := array.NewTableReader(rows, 100); reader.Next(); {
		check(array.RecordToJSON(reader.RecordBatch(), os.Stdout))
	}
}

func main() {
	ctx, name, task := context.Background(), strings.Split(os.Args[3], "."), os.Args[4]
	lake := must(rest.NewCatalog(ctx, "lake", os.Args[1], rest.WithWarehouseLocation(os.Args[2])))
	if task == "create" {
		add(ctx, must(lake.CreateTable(ctx, name, schema)), os.Args[5])
		return
	}
	loaded := must(lake.LoadTable(ctx, name))
	switch task {
	case "read":
		show(must(loaded.Scan().ToArrowTable(ctx)))
	case "append":
		add(ctx, loaded, os.Args[5])
	case "expire":
		change := loaded.NewTransaction()
		check(change.ExpireSnapshots(table.WithOlderThan(time.Millisecond), table.WithRetainLast(1)))
		must(change.Commit(ctx))
	default:
		check(fmt.Errorf("unknown task %s", task))
	}
}
