package main

// The operator of a resize (-resize). The keys that the clients will meet on are written before, so that clients and
// movers work on the same keys. The movers' limit spreads the move over the faults.

import (
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/url"
	"os"
	"syscall"
	"time"
)

// preloadedRounds is how many of the clients' sets of hot keys are written before the resize.
const preloadedRounds = 100

// The methods of a nil resize do nothing.
type resize struct {
	*run
	from, to       string
	bytesPerSecond int
	movedBefore    int // versions, when the faults began
}

// drain is the part of a pool's status that tells how far its objects have moved.
type drain struct {
	StartTime             time.Time
	Complete              bool
	ObjectsDecommissioned int
}

// prepareResize fills the old shape, and adds the machines and drives of the new one. No client may run yet.
func (r *run) prepareResize(shape string, length time.Duration) *resize {
	c := r.client(r.clients, 0)
	bytes := 0
	for i := range preloadedRounds * r.hotKeys {
		key := fmt.Sprintf("%sk%d", hotPrefix(i/r.hotKeys), i%r.hotKeys)
		bytes += c.put(key, 0).Size
		r.keys = append(r.keys, key)
	}

	z := &resize{run: r, from: r.cluster.pools[0], to: r.cluster.equip(0, 0, shape)}
	z.bytesPerSecond = 1 + int(float64(bytes)/length.Seconds())
	for _, n := range r.cluster.nodes[len(r.hosts):] {
		r.hosts = append(r.hosts, n.host())
	}
	return z
}

// begin restarts the nodes with the new shape, and returns when the objects move.
func (z *resize) begin() {
	if z == nil {
		return
	}
	z.cluster.pools = []string{z.to}
	os.Setenv("SHERD_RESIZE_FROM", z.from)
	os.Setenv("SHERD_MOVE_BANDWIDTH", fmt.Sprint(z.bytesPerSecond))
	z.roll()

	z.movedBefore = z.await("begin", func(d drain) bool { return !d.StartTime.IsZero() }).ObjectsDecommissioned
	fmt.Printf("%6.1fs the resize has begun, at %d bytes per second\n", z.now().Seconds(), z.bytesPerSecond)
}

// finish lets the resize end, and restarts the nodes without the flag.
func (z *resize) finish() {
	if z == nil {
		return
	}
	after := z.await("report", func(drain) bool { return true })
	moved := after.ObjectsDecommissioned - z.movedBefore
	fmt.Printf("%6.1fs %d versions have moved during the faults; complete: %v\n", z.now().Seconds(), moved, after.Complete)
	if moved <= 0 {
		z.violation("no version has moved during the faults")
	}

	z.await("end", func(d drain) bool {
		z.admin("POST", "pools/bandwidth", url.Values{"bytes": {"0"}})
		z.abortUploads()
		return d.Complete
	})
	fmt.Printf("%6.1fs the resize has ended\n", z.now().Seconds())

	os.Unsetenv("SHERD_RESIZE_FROM")
	z.roll()
}

// roll restarts one node after the other. New nodes serve only when all others have been restarted.
func (z *resize) roll() {
	for _, n := range z.cluster.nodes {
		isNew := !n.runs()
		n.end(syscall.SIGTERM)
		z.cluster.start(n)
		for until := time.Now().Add(time.Minute); !isNew && !n.answers("ready") && time.Now().Before(until); {
			time.Sleep(200 * time.Millisecond)
		}
	}

	if !z.cluster.await("ready", time.Minute) {
		z.violation("the nodes are not ready after a rolling restart")
	}
}

// await polls the drain of the old pool. A node that was restarted after its end no longer names that pool.
func (z *resize) await(what string, isOver func(drain) bool) (last drain) {
	for until := time.Now().Add(5 * time.Minute); time.Now().Before(until); time.Sleep(time.Second) {
		var pools []struct{ DecommissionInfo drain }
		if json.Unmarshal(z.admin("GET", "pools/list", nil).body, &pools) != nil {
			continue
		}

		last = pools[0].DecommissionInfo
		if len(pools) == 1 {
			last = drain{StartTime: z.start, Complete: true, ObjectsDecommissioned: preloadedRounds * z.hotKeys}
		}
		if isOver(last) {
			return last
		}
	}
	z.violation("the resize does not %s", what)
	return last
}

func (z *resize) admin(method, path string, query url.Values) reply {
	noBody := headers{"x-amz-content-sha256": fmt.Sprintf("%x", sha256.Sum256(nil))}
	return z.s3.do(z.hosts[0], method, "/minio/admin/v3/"+path, query, noBody, nil)
}

// abortUploads ends the uploads that faults have broken off. A drain waits for them.
func (z *resize) abortUploads() {
	var page struct {
		Upload []struct {
			Key, UploadId string
			Initiated     time.Time
		}
	}
	xml.Unmarshal(z.s3.do(z.hosts[0], "GET", "/"+z.bucket, url.Values{"uploads": {""}}, nil, nil).body, &page)

	for _, upload := range page.Upload {
		if time.Since(upload.Initiated) > 10*time.Second {
			z.s3.do(z.hosts[0], "DELETE", "/"+z.bucket+"/"+upload.Key, url.Values{"uploadId": {upload.UploadId}}, nil, nil)
		}
	}
}
