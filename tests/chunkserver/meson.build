subdir('engine')
subdir('process')
subdir('search')
