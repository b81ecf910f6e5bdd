-- `features.name` is the module features/name.lua. It is loaded on first use, so a request pays only for the features that
-- its jobs have, and features can call the core and each other.
return setmetatable({}, {
  __index = function(features, name)
    features[name] = require('features.' .. name)
    return features[name]
  end,
})
