module example.com/go-router

go 1.19

require (
	github.com/nats-io/nats.go v1.22.1
	metad v0.0.0
)

replace metad => ../../libs/go
