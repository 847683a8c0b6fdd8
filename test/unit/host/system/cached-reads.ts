/** Whether this host should support `File.readCached` in its temporary directory, judged without the product. */
import { statfsSync } from 'node:fs'
import { release, tmpdir } from 'node:os'

const ext4 = 0xef53
const xfs = 0x58465342
const [major = 0, minor = 0] = release().split('.').map(Number)

export const hasCachedReads: boolean =
  process.platform === 'linux' &&
  (major > 6 || (major === 6 && minor >= 5)) &&
  [ext4, xfs].includes(statfsSync(tmpdir()).type)
