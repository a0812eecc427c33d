module driver

go 1.24

require queen v0.0.0

replace queen => ../../../../net/sdk/go
