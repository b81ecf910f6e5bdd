import { describe, expect, it } from '@jest/globals';
import { linkLua } from './lua-linker.js';
import * as scripts from './scripts.js';

const SOURCE = `local SIZE, rare, common, features
do
SIZE = 64
features = {}
function common() return SIZE + LIMIT end
function rare()
 return common()
end
function features.used() return rare() end
function features.unused() end
end
if IS_FULL then features.used() end
return common()`;

describe('linkLua', () => {
  it('removes the other variant and unused functions, and inlines constants', () => {
    expect(linkLua(SOURCE, false, { LIMIT: 3 })).toBe(
      'local features, common\ndo\nfeatures = {}\nfunction common() return 64 + 3 end\nend\nreturn common()\n',
    );
    const full = linkLua(SOURCE, true, { LIMIT: 3 });
    expect(full.match(/function [\w.]+/g)).toEqual(['function common', 'function rare', 'function features.used']);
  });

  it('leaves no call of a feature in a lean script', () => {
    const call =
      /\b(features|admitting|successors|internal_jobs|job_sets|tenancy|fairness|keeping|watching|job_output|ext)\./;
    const lean = Object.values(scripts).flatMap((each) => (typeof each === 'object' && each.lean?.().lua) || []);
    expect(lean.length).toBeGreaterThan(20);
    expect(lean.flatMap((lua) => lua.split('\n')).filter((line) => call.test(line))).toEqual([]);
  });
});
