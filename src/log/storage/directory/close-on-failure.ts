/** Prevents a descriptor leak when the initialization of a new file fails, as it does on a full disk. */
import { type File } from '../../../ports/file-store.ts'

/** Runs `work` to initialize a new file. Closes the file on failure, because it has no other owner yet. */
export async function closeOnFailure<T>(file: File, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    await file.close().catch(() => undefined) // Report the original failure instead.
    throw cause
  }
}
