module queen

go 1.24
