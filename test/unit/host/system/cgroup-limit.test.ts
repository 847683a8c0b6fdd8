/** Reads memory limits from copies of the files that Linux provides for cgroups v1 and v2. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { cgroupLimitBytes } from '../../../../src/host/system/memory/memory-limits.ts'

const v2 = '30 24 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate'
const v1 = (top: string): string => `40 36 0:36 ${top} /cg rw,relatime - cgroup cgroup rw,memory`
const none = '9223372036854771712\n'

test.each<[string, string, string, Readonly<Record<string, string>>, number]>([
  [
    'v2, on a slice',
    v2,
    '0::/a.slice/b',
    { 'a.slice/memory.max': '500\n', 'a.slice/b/memory.max': 'max\n' },
    500,
  ],
  [
    'v2, the lowest of several',
    v2,
    '0::/a/b',
    { 'a/memory.max': '500\n', 'a/b/memory.high': '400\n' },
    400,
  ],
  ['v2, in a cgroup namespace', v2, '0::/', { 'memory.max': '300\n' }, 300],
  ['v2, on a sibling', v2, '0::/a', { 'a/memory.max': 'max\n', 'b/memory.max': '1\n' }, Infinity],
  [
    'v1, on a parent',
    v1('/'),
    '5:cpu:/x\n4:memory:/a/b\n0::/',
    { 'a/memory.limit_in_bytes': '500\n', 'a/b/memory.limit_in_bytes': none },
    500,
  ],
  [
    'v1, on a parent that is not mounted',
    v1('/pod/c'),
    '4:cpu,memory:/pod/c',
    { 'memory.limit_in_bytes': none, 'memory.stat': 'cache 7\nhierarchical_memory_limit 200\n' },
    200,
  ],
  [
    'v1, in a mount of another cgroup',
    v1('/other'),
    '4:memory:/pod',
    { 'memory.limit_in_bytes': '1\n' },
    Infinity,
  ],
  ['no cgroups', '', '', {}, Infinity],
])('the memory limit with %s', (_, ...[mountinfo, cgroup, files, expected]) => {
  const root = mkdtempSync(join(tmpdir(), 'sluice-cgroup-'))
  onTestFinished(() => {
    rmSync(root, { recursive: true })
  })
  const proc = { '../proc/self/mountinfo': `${mountinfo}\n`, '../proc/self/cgroup': `${cgroup}\n` }
  for (const [name, text] of Object.entries<string>({ ...proc, ...files })) {
    const path = join(root, 'cg', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
  expect(cgroupLimitBytes(root)).toBe(expected)
})
