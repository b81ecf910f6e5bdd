-- Rendezvous hashing: every router picks the same responder for a key, and a change of one moves only its own keys.

-- A product of two 32-bit integers would exceed the precision of a double.
local function multiply(value, high, low) return bit.tobit(bit.lshift(bit.tobit(value * high), 16) + value * low) end

local function mix(value)
  local bits = multiply(bit.bxor(value, bit.rshift(value, 16)), 0x85eb, 0xca6b)
  bits = multiply(bit.bxor(bits, bit.rshift(bits, 13)), 0xc2b2, 0xae35)
  return bit.bxor(bits, bit.rshift(bits, 16)) % 2 ^ 32
end

local function among(responders, key_hash)
  local best, best_score = nil, -1
  for _, each in ipairs(responders) do
    local score = mix(bit.bxor(key_hash, each.hash))
    if each.state ~= 'leaving' and not each.is_silent and score > best_score then
      best, best_score = each, score
    end
  end
  return best
end

return { among = among }
