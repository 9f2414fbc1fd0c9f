-- Fingerprints of foreign values. A forced release compares them, so that it deletes only the value that the user saw.
-- Each function returns the fingerprint and a short preview of the value.

-- Up to `max_bytes`, the fingerprint is a digest of the string. Beyond that, it is the length and a digest of the first
-- and last 4 KiB.
local function string_fingerprint(key, max_bytes)
  local edge, preview_length = 4096, 64
  local length, head, tail = optional_call('STRLEN', key), nil, nil
  if type(length) == 'number' and length > max_bytes then
    head, tail = optional_call('GETRANGE', key, 0, edge - 1), optional_call('GETRANGE', key, -edge, -1)
  end
  if type(head) ~= 'string' then
    local value = redis.call('GET', key)
    if #value <= max_bytes then
      return redis.sha1hex(value), string.sub(value, 1, preview_length)
    end
    length, head, tail = #value, string.sub(value, 1, edge), string.sub(value, -edge)
  end
  return string.format('%.0f bytes %s', length, redis.sha1hex(head .. tail)), string.sub(head, 1, preview_length)
end

-- Up to 256 fields and `max_bytes`, the fingerprint is a digest of the sorted fields. Beyond that, it is their number.
local function hash_fingerprint(key, max_bytes)
  local length = redis.call('HLEN', key)
  local field_count = string.format('%.0f fields', length)
  -- Memory usage includes overhead and varies with the encoding, so it only rules out hashes far over the limit.
  if length > 256 or hash_exceeds(key, 4 * max_bytes) then
    return field_count, ''
  end
  local all = redis.call('HGETALL', key)
  local values, fields, bytes = {}, {}, 0
  for i = 1, #all, 2 do
    fields[#fields + 1] = all[i]
    values[all[i]] = all[i + 1]
    bytes = bytes + #all[i] + #all[i + 1]
  end
  if bytes > max_bytes then
    return field_count, ''
  end
  -- codec::describe::foreign parses the preview: <field>=<value> for each field, separated by spaces.
  local part_length, preview_length = 64, 256
  local preview = {}
  if length <= 16 then
    for i, field in ipairs(fields) do
      preview[i] = string.sub(field, 1, part_length) .. '=' .. string.sub(values[field], 1, part_length)
    end
  end
  table.sort(fields)
  local parts = {}
  for i, field in ipairs(fields) do
    -- The lengths keep different hashes from having the same encoding.
    parts[i] = string.format('%.0f %.0f ', #field, #values[field]) .. field .. values[field]
  end
  return redis.sha1hex(table.concat(parts)), string.sub(table.concat(preview, ' '), 1, preview_length)
end

-- Types other than string and hash have an empty fingerprint, so only their type is compared.
local function fingerprint(key, key_type)
  local max_bytes = 32768
  if key_type == 'string' then
    return string_fingerprint(key, max_bytes)
  elseif key_type == 'hash' then
    return hash_fingerprint(key, max_bytes)
  end
  return '', ''
end
