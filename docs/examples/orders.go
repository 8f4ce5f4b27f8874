// Stores a hundred orders, with Go's standard library alone. Kill any node meanwhile: each order is stored once.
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

// Write sends the document until it gets a final response, and decodes that into result.
func (c *Cluster) Write(method, path string, document, result any) error {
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
		response, text, err := c.attempt(method, path, hex.EncodeToString(key), body)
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

func (c *Cluster) attempt(method, path, key string, body []byte) (*http.Response, []byte, error) {
	request, err := http.NewRequest(method, c.nodes[c.current]+path, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", key)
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
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	if len(text) == 0 {
		return nil // a delete, or a replay whose document is gone
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // otherwise `any` gets a float64, which rounds large ids
	return decoder.Decode(result)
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
	for number := 0; number < 100; number++ {
		var stored Order
		if err := cluster.Write("POST", "/v1/collections/orders", Order{Number: number}, &stored); err != nil {
			log.Fatal(err)
		}
		fmt.Println("order", stored.Number, "has the id", stored.ID)
	}
}
