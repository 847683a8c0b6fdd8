/** Keeps directories that may hold secrets accessible to their owner only: mode 0700 for directories, 0600 for files. */
import fs from 'node:fs/promises'
import path from 'node:path'
import { systemCodeOf } from './file-fault.ts'

export class PrivateDirectories {
  readonly #roots = new Set<string>()

  /** The modes for a new file or directory at this path, before the umask. */
  modesAt(at: string): { readonly file: number; readonly directory: number } {
    const isPrivate = [...this.#roots].some((root) => path.resolve(at).startsWith(root + path.sep))
    return isPrivate ? { file: 0o600, directory: 0o700 } : { file: 0o666, directory: 0o777 }
  }

  /** Restricts a directory and its contents. Returns the paths whose mode could not be changed. */
  async add(directory: string): Promise<readonly string[]> {
    this.#roots.add(path.resolve(directory))
    const failed: string[] = []
    await restrict(directory, true, failed)
    return failed
  }
}

async function restrict(at: string, isDirectory: boolean, failed: string[]): Promise<void> {
  const note = (cause: unknown): [] => {
    // A running node deletes files at any time.
    if (systemCodeOf(cause) !== 'ENOENT' && !failed.includes(at)) failed.push(at)
    return []
  }
  await fs.chmod(at, isDirectory ? 0o700 : 0o600).catch(note)
  if (!isDirectory) return
  for (const entry of await fs.readdir(at, { withFileTypes: true }).catch(note))
    if (entry.name !== 'lost+found' && (entry.isFile() || entry.isDirectory()))
      await restrict(path.join(at, entry.name), entry.isDirectory(), failed)
}
