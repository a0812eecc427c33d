package queen_test

import (
	"bufio"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

var update = flag.Bool("update", false, "add new exported names to testdata/api.txt")

func TestTheReadmeProgramRunsInAnEmptyModule(t *testing.T) {
	directory := t.TempDir()
	_, program, _ := strings.Cut(string(must(os.ReadFile("README.md"))), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	before, after, found := strings.Cut(program, "http://127.0.0.1:6632")
	equal(t, found, true)
	is(t, os.WriteFile(filepath.Join(directory, "main.go"), []byte(before+start(t).URL+after), 0o600), nil)
	for _, arguments := range [][]string{{"mod", "init", "shop"}, {"mod", "edit", "-require=queen@v0.0.0", "-replace=queen=" + must(os.Getwd())}, {"build"}} {
		command := exec.Command("go", arguments...)
		command.Dir, command.Env = directory, append(os.Environ(), "GOPROXY=off")
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", command, err, output)
		}
	}
	shop := exec.CommandContext(t.Context(), filepath.Join(directory, "shop"))
	shop.Stderr = os.Stderr
	lines := bufio.NewReader(must(shop.StdoutPipe()))
	is(t, shop.Start(), nil)
	equal(t, must(lines.ReadString('\n')), "ada has 500 cents\n")
	is(t, shop.Process.Signal(syscall.SIGTERM), nil)
	is(t, shop.Wait(), nil)
}

func TestTheExportedNamesAreFrozen(t *testing.T) {
	const path = "testdata/api.txt"
	var current []string
	for _, name := range append(must(filepath.Glob("*.go")), must(filepath.Glob("*/*.go"))...) {
		if !strings.HasSuffix(name, "_test.go") {
			current = append(current, exported(must(parser.ParseFile(token.NewFileSet(), name, nil, 0)))...)
		}
	}
	slices.Sort(current)
	frozen := string(must(os.ReadFile(path)))
	for line := range strings.Lines(frozen) {
		if !slices.Contains(current, line) {
			t.Fatalf("removed or changed: %s", line)
		}
	}
	if *update {
		is(t, os.WriteFile(path, []byte(strings.Join(current, "")), 0o644), nil)
	} else if frozen != strings.Join(current, "") {
		t.Error("there are new exported names; add them with go test -run Frozen -update")
	}
}

func exported(file *ast.File) (lines []string) {
	add := func(text string) { lines = append(lines, file.Name.Name+"."+text+"\n") }
	ast.FileExports(file)
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			name := node.Name.Name
			if node.Recv != nil {
				name = strings.TrimPrefix(types.ExprString(node.Recv.List[0].Type), "*") + "." + name
			}
			if ast.IsExported(name) {
				add(name + strings.TrimPrefix(types.ExprString(node.Type), "func"))
			}
		case *ast.ValueSpec:
			for _, name := range node.Names {
				add(name.Name)
			}
		case *ast.TypeSpec:
			add(node.Name.Name)
			switch typ := node.Type.(type) {
			case *ast.InterfaceType:
				add(node.Name.Name + " " + types.ExprString(typ))
			case *ast.StructType:
				for _, field := range typ.Fields.List {
					if field.Names == nil {
						add(node.Name.Name + "." + types.ExprString(field.Type))
					}
					for _, name := range field.Names {
						add(node.Name.Name + "." + name.Name + " " + types.ExprString(field.Type))
					}
				}
			}
		default:
			return true
		}
		return false
	})
	return lines
}
