// Stores a hundred numbered orders, with Go's standard library alone. Kill any node meanwhile: each order is stored
// once. Run several copies at once: they lock the counter, so they do not conflict.
//
//	go run orders.go http://HOST:PORT...
//
// Start the nodes with --follower-writes forward. If the cluster needs a token, set CORACLE_TOKEN instead.
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"time"
)

const (
	attemptTime = 8 * time.Second // longer than a node waits for a leader
	retryTime   = time.Minute
	retryPause  = 100 * time.Millisecond
)

var errConflict = errors.New("another write has come first")

type Object = map[string]any

type Order struct {
	ID      any        `json:"id,omitempty"` // a string, or a json.Number in a table with serial ids
	Number  int        `json:"number"`
	Shipped *time.Time `json:"shipped,omitempty"` // without the pointer, an unset time is sent as the year 1
}

type Cluster struct {
	nodes   []string
	token   string
	client  http.Client
	current int // the node that has answered last
}

// Post sends the document until it gets a final response, and decodes that into result.
func (c *Cluster) Post(path, prefer string, document, result any) error {
	body, err := json.Marshal(document)
	if err != nil {
		return err
	}

	// Rule 1: all attempts have the same key and the same bytes.
	key := make([]byte, 16)
	if _, err := rand.Read(key); err != nil {
		return err
	}

	// Rule 2: repeat at the next node after no response, 502 to 504, or any Retry-After.
	for deadline := time.Now().Add(retryTime); ; time.Sleep(retryPause) {
		response, text, err := c.attempt(path, prefer, hex.EncodeToString(key), body)
		if err == nil {
			status := response.StatusCode
			if (status < 502 || status > 504) && response.Header.Get("Retry-After") == "" {
				return decode(response, text, result)
			}
			err = fmt.Errorf("%s: %s", response.Status, text)
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the write may or may not have taken effect: %w", err)
		}
		c.current = (c.current + 1) % len(c.nodes)
	}
}

func (c *Cluster) attempt(path, prefer, key string, body []byte) (*http.Response, []byte, error) {
	request, err := http.NewRequest("POST", c.nodes[c.current]+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", key)
	if prefer != "" {
		request.Header.Set("Prefer", prefer)
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}

	response, err := c.client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response, text, err
}

func decode(response *http.Response, text []byte, result any) error {
	var refusal struct{ Problem struct{ Code string } }
	if response.StatusCode == 409 && json.Unmarshal(text, &refusal) == nil && refusal.Problem.Code == "precondition_failed" {
		return errConflict
	}
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	if len(text) == 0 {
		return nil // a replay whose documents are gone
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // otherwise `any` gets a float64, which rounds large ids
	return decoder.Decode(result)
}

// AddOrder stores an order with the counter's next number. It returns errConflict if the counter has changed meanwhile.
func (c *Cluster) AddOrder() (Order, error) {
	// Lock the counter, and read it. Other copies of this program wait here until the commit, for a second at most.
	var read struct {
		Lock    uint64
		Results []struct {
			Etag     string
			Document struct{ Next int }
		}
	}
	reads := Object{"exclusive": []string{"counters/go_orders"}, "reads": []Object{{"path": "counters/go_orders"}}}
	if err := c.Post("/v1/reads?lock=new", "", reads, &read); err != nil {
		return Order{}, err
	}

	// The lock only saves work, so the commit still needs its condition.
	counter, order := read.Results[0], Order{Number: read.Results[0].Document.Next}
	count := Object{"method": "put", "path": "counters/go_orders", "body": Object{"next": order.Number + 1}}
	if counter.Etag == "" {
		count["if_none_match"] = "*"
	} else {
		count["if_match"] = counter.Etag
	}
	operations := []Object{{"method": "post", "path": "go_orders", "body": order}, count}
	var written struct{ Results []struct{ Body Order } }
	err := c.Post("/v1/transactions", fmt.Sprint("unlock=", read.Lock), Object{"operations": operations}, &written)
	if err != nil || len(written.Results) == 0 {
		return order, err
	}
	return written.Results[0].Body, nil
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: go run orders.go http://HOST:PORT...")
	}
	cluster := Cluster{
		nodes:  os.Args[1:],
		token:  os.Getenv("CORACLE_TOKEN"),
		client: http.Client{Timeout: attemptTime},
	}
	for stored := 0; stored < 100; {
		order, err := cluster.AddOrder()
		if errors.Is(err, errConflict) {
			log.Print(err, "; trying again")
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("order", order.Number, "has the id", order.ID)
		stored++
	}
}
