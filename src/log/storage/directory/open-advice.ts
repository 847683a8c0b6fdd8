/** Tells the operator what to do about a directory that cannot be opened. */
import { StorageFault } from '../../../ports/fault.ts'

/** Adds advice for the operator to a failure to open a directory. */
export function withAdvice(path: string, cause: StorageFault): StorageFault {
  const { code } = cause
  if (code === 'no-descriptors') {
    const message = `${path} cannot be opened: ${cause.message}. Raise the limit on open files (ulimit -n)`
    return new StorageFault(code, message, { cause })
  }
  if (code !== 'not-found' && code !== 'corrupt' && code !== 'io') return cause
  const [what, remedy] =
    code === 'not-found'
      ? ['is formatted, but a file is missing', 'Restore it']
      : ['cannot be opened', 'Repair the disk or restore the file']
  const otherwise =
    'move the whole directory away and format a new one, which is refilled from the other replicas: sluice format --ignore-formatted'
  const message = `${path} ${what}: ${cause.message}. ${remedy}, or ${otherwise}`
  return new StorageFault(code === 'io' ? 'io' : 'corrupt', message, { cause })
}
