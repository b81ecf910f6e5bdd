-- `npm run lint:lua` checks the scripts of the Redis engine. Their bundle defines `require`.
std = 'lua51'
read_globals = { 'ARGV', 'KEYS', 'bit', 'cjson', 'cmsgpack', 'redis', 'struct' }
not_globals = { 'debug', 'dofile', 'io', 'loadfile', 'module', 'os', 'package', 'print' }
max_line_length = 130
