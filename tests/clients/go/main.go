// Runs one task with iceberg-go, for tests/lake/iceberg_go.py. Rows come and go as streams of Arrow.
//
// Usage: iceberg-go URI WAREHOUSE NAMESPACE.TABLE read | create | append | overwrite | expire SECONDS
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
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"
)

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

func show(rows arrow.Table) {
	writer := ipc.NewWriter(os.Stdout, ipc.WithSchema(rows.Schema()))
	for reader := array.NewTableReader(rows, 100); reader.Next(); {
		check(writer.Write(reader.RecordBatch()))
	}
	check(writer.Close())
}

func main() {
	ctx, name, task := context.Background(), strings.Split(os.Args[3], "."), os.Args[4]
	lake := must(rest.NewCatalog(ctx, "lake", os.Args[1], rest.WithWarehouseLocation(os.Args[2])))
	if task == "create" {
		columns := must(ipc.NewReader(os.Stdin)).Schema()
		must(lake.CreateTable(ctx, name, must(table.ArrowSchemaToIcebergWithFreshIDs(columns, false))))
		return
	}
	loaded := must(lake.LoadTable(ctx, name))
	switch task {
	case "read":
		show(must(loaded.Scan().ToArrowTable(ctx)))
	case "append":
		must(loaded.Append(ctx, must(ipc.NewReader(os.Stdin)), nil))
	case "overwrite":
		must(loaded.Overwrite(ctx, must(ipc.NewReader(os.Stdin)), nil))
	case "expire":
		age := time.Duration(must(strconv.Atoi(os.Args[5])))*time.Second + time.Millisecond
		change := loaded.NewTransaction()
		check(change.ExpireSnapshots(table.WithOlderThan(age), table.WithRetainLast(1)))
		must(change.Commit(ctx))
	default:
		check(fmt.Errorf("unknown task %s", task))
	}
}
