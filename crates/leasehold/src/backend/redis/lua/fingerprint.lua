-- Shared by look and pass. Returns the fingerprint of a foreign value, so that a forced release removes only the value
-- that was shown, and a short preview of it. Expects the key name, and bounded.lua.
--   string  up to 32 KiB: a digest of the value; else its length and a digest of its first and last 4 KiB
--   hash    up to 256 fields and 32 KiB: a digest of its sorted fields; else the number of its fields
--   other   nothing: only the type is compared
local function fingerprint(kind)
  local max_bytes, max_fields, edge = 32768, 256, 4096
  if kind == 'string' then
    local length, head, tail = optional_call('STRLEN', name), nil, nil
    if type(length) == 'number' and length > max_bytes then
      head, tail = optional_call('GETRANGE', name, 0, edge - 1), optional_call('GETRANGE', name, -edge, -1)
    end
    if type(head) ~= 'string' then
      local value = redis.call('GET', name)
      if #value <= max_bytes then
        return redis.sha1hex(value), string.sub(value, 1, 64)
      end
      length, head, tail = #value, string.sub(value, 1, edge), string.sub(value, -edge)
    end
    return string.format('%.0f bytes %s', length, redis.sha1hex(head .. tail)), string.sub(head, 1, 64)
  elseif kind ~= 'hash' then
    return '', ''
  end

  local length = redis.call('HLEN', name)
  local large = string.format('%.0f fields', length)
  -- Memory usage includes overhead and varies with the encoding, so it only rules out hashes far over the limit.
  if length > max_fields or hash_exceeds(name, 4 * max_bytes) then
    return large, ''
  end
  local all = redis.call('HGETALL', name)
  local value, fields, bytes = {}, {}, 0
  for i = 1, #all, 2 do
    fields[#fields + 1] = all[i]
    value[all[i]] = all[i + 1]
    bytes = bytes + #all[i] + #all[i + 1]
  end
  if bytes > max_bytes then
    return large, ''
  end
  local pairs_shown = {}
  if length <= 16 then
    for i = 1, #fields do
      pairs_shown[i] = string.sub(fields[i], 1, 64) .. '=' .. string.sub(value[fields[i]], 1, 64)
    end
  end
  table.sort(fields)
  local parts = {}
  for i = 1, #fields do
    -- With lengths: no two different hashes may read alike.
    local field = fields[i]
    parts[i] = string.format('%.0f %.0f ', #field, #value[field]) .. field .. value[field]
  end
  return redis.sha1hex(table.concat(parts)), string.sub(table.concat(pairs_shown, ' '), 1, 256)
end
