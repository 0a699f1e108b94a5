// Package cases is what the clients in Go share; ../../python/case.py says what a case is, and how
// it is answered.
package cases

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"
)

const pause = 200 * time.Millisecond

// Case has the settings of one case.
type Case struct {
	Name        string `json:"case"`
	Bootstrap   string
	CA          string
	Certificate string
	Key         string
	Mechanism   string
	User        string
	Password    string
	Token       string
	Topic       string
	Group       string
	Value       string
	LimitS      string `json:"limit_s"`
	StayS       string `json:"stay_s"`
	WriteS      string `json:"write_s"`

	began time.Time
}

// Log keeps what a client logs during a case.
type Log struct {
	sync.Mutex
	lines bytes.Buffer
}

func (l *Log) Write(line []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.lines.Write(line)
}

func (l *Log) take() string {
	l.Lock()
	defer l.Unlock()
	text := l.lines.String()
	l.lines.Reset()
	return text
}

func seconds(text string) time.Duration {
	number, _ := strconv.ParseFloat(text, 64)
	return time.Duration(number * float64(time.Second))
}

func (c *Case) say(outcome string, more map[string]any) {
	answer := map[string]any{
		"case": c.Name, "outcome": outcome, "seconds": time.Since(c.began).Seconds(),
	}
	for name, value := range more {
		answer[name] = value
	}
	line, _ := json.Marshal(answer)
	fmt.Println(string(line))
}

// TLS is how it encrypts; nil if it does not.
func (c *Case) TLS() (*tls.Config, error) {
	if c.CA == "" {
		return nil, nil
	}
	authorities, err := os.ReadFile(c.CA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authorities)
	if c.Certificate != "" {
		pair, err := tls.LoadX509KeyPair(c.Certificate, c.Key)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// Stay writes for as long as the case says.
func (c *Case) Stay(write func(context.Context) error) error {
	if c.StayS == "" {
		return nil
	}
	c.say("connected", nil)
	for end := time.Now().Add(seconds(c.StayS)); time.Now().Before(end); time.Sleep(pause) {
		ctx, cancel := context.WithTimeout(context.Background(), seconds(c.WriteS))
		wrote := make(chan error, 1)
		go func() { wrote <- write(ctx) }()
		var err error
		select {
		case err = <-wrote:
		case <-ctx.Done(): // A record that was sent once is never given up.
			err = ctx.Err()
		}
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// Run runs each case; attempt writes and reads, or says why it cannot. It ends with its context.
func Run(log *Log, attempt func(context.Context, *Case) error) {
	var all []Case
	if err := json.Unmarshal([]byte(os.Args[1]), &all); err != nil {
		panic(err)
	}
	for i := range all {
		one := &all[i]
		one.began = time.Now()
		log.take()
		ctx, cancel := context.WithTimeout(context.Background(), seconds(one.LimitS))
		err := attempt(ctx, one)
		cancel()
		if err != nil {
			one.say("failed", map[string]any{"error": err.Error(), "log": log.take()})
		} else {
			one.say("done", nil)
		}
	}
}
