package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

const bucket = "chaos"

// s3Server serves S3 from this process. Its objects survive a Kill, like those on a disk.
type s3Server struct {
	addr      string
	objects   *s3mem.Backend
	suspended sync.RWMutex // each request holds it for reading
	running   *http.Server
}

func newS3Server() *s3Server { return &s3Server{addr: "127.0.0.1:0", objects: s3mem.New()} }

// Start serves requests. After Kill, it uses the same address as before.
func (s *s3Server) Start(ctx context.Context) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", s.addr)
	if err != nil {
		return err
	}
	s.addr = listener.Addr().String()
	handler := gofakes3.New(s.objects, gofakes3.WithAutoBucket(true)).Server()
	s.running = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.suspended.RLock()
		defer s.suspended.RUnlock()
		handler.ServeHTTP(w, r)
	})}
	go s.running.Serve(listener)
	return nil
}

// Kill closes all connections.
func (s *s3Server) Kill() { s.running.Close() }

// Pause suspends all requests until Resume.
func (s *s3Server) Pause() error { s.suspended.Lock(); return nil }

// Resume ends a Pause.
func (s *s3Server) Resume() error { s.suspended.Unlock(); return nil }

// Wipe implements storage.
func (s *s3Server) Wipe(context.Context) error {
	s.objects = s3mem.New()
	return s.objects.CreateBucket(bucket)
}

// Save implements storage.
func (s *s3Server) Save() (restore func() error, err error) {
	s.suspended.Lock() // requests may outlive their connections
	defer s.suspended.Unlock()
	saved := s3mem.New()
	list, err := s.objects.ListBucket(bucket, nil, gofakes3.ListBucketPage{})
	if err := errors.Join(err, saved.CreateBucket(bucket)); err != nil {
		return nil, err
	}
	for _, item := range list.Contents {
		object, err := s.objects.GetObject(bucket, item.Key, nil)
		if err != nil {
			return nil, err
		}
		if _, err := saved.PutObject(bucket, item.Key, object.Metadata, object.Contents, object.Size, nil); err != nil {
			return nil, err
		}
	}
	return func() error { s.objects = saved; return nil }, nil
}
