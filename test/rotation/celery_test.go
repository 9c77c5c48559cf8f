//go:build slow

package rotation_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// celeryTasks gives each start of Celery one task, which runs until Celery begins to shut down.
const celeryTasks = `
import os, time
from celery import Celery, signals

app = Celery(broker="memory://")
password = os.environ["PASSWORD"]

@app.task
def bake():
    print("began with " + password)
    while not os.path.exists(password):
        time.sleep(0.1)
    print("finished with " + password)

@signals.worker_ready.connect
def submit(**_):
    bake.delay()

@signals.worker_shutting_down.connect
def release(**_):
    open(password, "w").close()
`

func TestCeleryFinishesItsTasks(t *testing.T) {
	c := realcluster.Start(t, 1)
	store := func(password string) {
		put := c.Command("kmsd", "secret", "put", "bakery", "--field", "PASSWORD")
		put.Stdin = strings.NewReader(password)
		check(t, put.Run())
	}
	store("rye")
	cmd := c.Command("kmsd", "run", "--watch", "10s", "--stop-timeout", "1h", "--secret", "bakery", "--",
		"/usr/bin/python3", "-m", "celery", "-A", "tasks", "worker", "--concurrency", "2")
	cmd.Dir = t.TempDir()
	check(t, os.WriteFile(filepath.Join(cmd.Dir, "tasks.py"), []byte(celeryTasks), 0o600))
	app := application{realcluster.StartDaemon(t, cmd), t}
	app.awaitText("began with rye")
	store("oat")
	app.awaitText("began with oat")
	check(t, app.Stop())
	for _, want := range []string{"finished with rye", "finished with oat"} {
		if !strings.Contains(app.Output(), want) {
			t.Errorf("no task has %s", want)
		}
	}
}
