/** Reads the inputs of `sluice apply`: files, directories and stdin. */
import { createReadStream } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { type Readable } from 'node:stream'
import { decodeText, notText } from '../../host/system/text-file.ts'
import { CommandError, describeFailure } from '../operations/failure.ts'
import { type SourceFile } from './yaml-tree.ts'

/** Both limits apply to all inputs together. */
const bytesMax = 4 * 1024 * 1024
const entryCountMax = 10_000

const extension = /\.(ya?ml|json)$/i

export interface SourceFiles {
  readonly files: readonly SourceFile[]
  /** The files in the directories that were not read. */
  readonly skipped: readonly string[]
}

/** `-` is stdin. A file that is reached twice is read once. */
export async function readSourceFiles(paths: readonly string[]): Promise<SourceFiles> {
  const finder = new FileFinder()
  for (const path of paths) await finder.add(path)
  const files: SourceFile[] = []
  let remainingBytes = bytesMax
  for (const path of finder.found) {
    const name = path === '-' ? 'stdin' : path
    const stream = path === '-' ? process.stdin : createReadStream(path)
    const bytes = await readable(name, readUpTo(stream, remainingBytes))
    remainingBytes -= bytes.length
    if (remainingBytes < 0) throw usage(`With ${name}, the input exceeds ${bytesMax} bytes.`)
    const text = decodeText(bytes)
    if (text === undefined) throw usage(`The input ${name} ${notText}.`)
    files.push({ name, text })
  }
  return { files, skipped: finder.skipped }
}

class FileFinder {
  readonly found: string[] = []
  readonly skipped: string[] = []
  /** By device and inode, which also ends a loop of symbolic links. */
  readonly #seen = new Set<string>()
  #entryCount = 0

  async add(path: string): Promise<void> {
    if (path === '-') this.found.push(path)
    else if (!(await this.#visit(path, true)))
      throw usage(`The directory ${path} has no .yaml, .yml or .json file.`)
  }

  /** Returns whether the path is or contains a file to read, or was visited before. */
  async #visit(path: string, isWanted: boolean): Promise<boolean> {
    if (++this.#entryCount > entryCountMax)
      throw usage(`With ${path}, the input has more than ${entryCountMax} files and directories.`)
    const stats = await readable(path, stat(path, { bigint: true }))
    if (!stats.isDirectory() && !isWanted) {
      this.skipped.push(path)
      return false
    }
    const identity = `${stats.dev}:${stats.ino}`
    if (this.#seen.has(identity)) return true
    this.#seen.add(identity)
    if (stats.isDirectory()) return this.#visitEntries(path)
    this.found.push(path)
    return true
  }

  async #visitEntries(directory: string): Promise<boolean> {
    let hasFile = false
    for (const name of (await readable(directory, readdir(directory))).toSorted()) {
      const path = join(directory, name)
      // Hidden entries belong to tools: `.git`, an editor's lock, or the `..data` of a mounted ConfigMap.
      if (!name.startsWith('.'))
        hasFile = (await this.#visit(path, extension.test(name))) || hasFile
      else if (extension.test(name)) this.skipped.push(path)
    }
    return hasFile
  }
}

/** Stops reading once there is more than `limitBytes`. */
async function readUpTo(stream: Readable, limitBytes: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of stream as AsyncIterable<Uint8Array>) {
    chunks.push(chunk)
    size += chunk.length
    if (size > limitBytes) break
  }
  return Buffer.concat(chunks)
}

async function readable<T>(name: string, reading: Promise<T>): Promise<T> {
  return reading.catch((cause: unknown) => {
    const { code, message } = describeFailure(cause)
    throw usage(
      code === 'ENOENT' ? `The input ${name} does not exist.` : `Cannot read ${name}: ${message}`,
    )
  })
}

function usage(message: string): CommandError {
  return new CommandError('USAGE', message)
}
