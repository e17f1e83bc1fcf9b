module appendfs.invalid/appendfs.git/go

go 1.19
