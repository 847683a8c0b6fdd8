/** The file store port of one simulated process, backed by its machine's disk. Every operation takes virtual time. */
import { assert } from '../../../base/assert.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { StorageFault } from '../../../ports/fault.ts'
import {
  type DirectoryLock,
  type File,
  type FileRange,
  type FileStore,
  type OpenFileOptions,
  type FileWrite,
  type WriteListener,
} from '../../../ports/file-store.ts'
import { type Namespace, parentOf, type SimDisk } from './sim-disk.ts'
import { type DiskFault } from './sim-disk-faults.ts'
import { type PendingWrite, type SimInode } from './sim-inode.ts'
import { type SimProcess } from '../runtime/sim-process.ts'

type OperationKind = Parameters<SimDisk['latencyMs']>[0]

/** Calls `work` after the operation's latency and resolves with its result. Never settles if the process dies first. */
async function withLatency<T>(
  target: { readonly disk: SimDisk; readonly process: SimProcess; readonly path?: string },
  kind: OperationKind,
  work: () => T,
): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const { disk, process, path = '' } = target
    disk.complete(process, path, disk.latencyMs(kind, path), () => {
      try {
        resolve(work())
      } catch (cause) {
        reject(cause instanceof Error ? cause : new Error(String(cause)))
      }
    })
  })
}

export function simFileStore(disk: SimDisk, process: SimProcess): FileStore {
  const target = { disk, process }
  return {
    open: async (path, options) =>
      withLatency(target, 'name', () => openFile(target, path, options)),
    list: async (directory) =>
      withLatency(target, 'name', () => {
        if (disk.find(directory)?.type !== 'directory') throw notFound(directory)
        disk.faults.throwIfDue('open', directory)
        return disk.list(directory)
      }),
    makeDirectory: async (directory) =>
      withLatency(target, 'name', () => {
        makeDirectory(disk, directory)
      }),
    syncDirectory: async (directory) =>
      withLatency(target, 'sync', () => {
        if (disk.find(directory) === undefined) throw notFound(directory)
        disk.faults.throwIfDue('open', directory)
        disk.faults.throwIfDue('sync', directory)
        disk.syncDirectory(directory)
      }),
    truncate: async (path, length) =>
      withLatency(target, 'name', () => {
        const entry = disk.find(path)
        if (entry?.type !== 'file') throw notFound(path)
        disk.faults.throwIfDue('open', path)
        disk.faults.throwIfDue('name', path)
        entry.inode.truncate(length)
      }),
    rename: async (from, to) =>
      withLatency(target, 'name', () => {
        rename(disk, from, to)
      }),
    remove: async (path) =>
      withLatency(target, 'name', () => {
        remove(disk, path)
      }),
    exists: async (path) => withLatency(target, 'name', () => disk.find(path) !== undefined),
    space: async (path) =>
      withLatency(target, 'name', () => {
        if (disk.find(path) === undefined) throw notFound(path)
        const { directory, capacityBytes } = disk.volumeOf(path)
        const totalBytes = Math.min(capacityBytes, 2 ** 40)
        return { freeBytes: Math.max(0, totalBytes - disk.usedBytes(directory)), totalBytes }
      }),
    lock: async (directory) => withLatency(target, 'name', () => takeLock(target, directory)),
    bootId: async () => withLatency(target, 'name', () => disk.bootId()),
  }
}

function notFound(path: string): StorageFault {
  return new StorageFault('not-found', `${path} does not exist`)
}

function makeDirectory(disk: SimDisk, directory: string): void {
  if (directory === '') return
  const parent = parentOf(directory)
  makeDirectory(disk, parent)
  const entry = disk.find(directory)
  if (entry !== undefined) {
    if (entry.type === 'directory') return
    throw new StorageFault('denied', `${directory} is a file, not a directory`)
  }
  disk.change([parent], (names) => names.set(directory, { type: 'directory' }))
  disk.syncDirectory(parent)
}

function rename(disk: SimDisk, from: string, to: string): void {
  const entry = disk.find(from)
  if (entry === undefined) throw notFound(from)
  disk.faults.throwIfDue('name', from)
  disk.change([parentOf(from), parentOf(to)], (names) => {
    names.delete(from)
    names.set(to, entry)
    if (entry.type === 'directory') moveChildren(names, from, to)
  })
}

function moveChildren(names: Namespace, from: string, to: string): void {
  for (const [path, entry] of [...names]) {
    if (!path.startsWith(`${from}/`)) continue
    names.delete(path)
    names.set(to + path.slice(from.length), entry)
  }
}

function remove(disk: SimDisk, path: string): void {
  if (disk.find(path) === undefined) return
  disk.faults.throwIfDue('name', path)
  disk.change([parentOf(path)], (names) => {
    for (const name of [...names.keys()])
      if (name === path || name.startsWith(`${path}/`)) names.delete(name)
  })
}

function takeLock(
  target: { readonly disk: SimDisk; readonly process: SimProcess },
  directory: string,
): DirectoryLock {
  if (target.disk.find(directory) === undefined) throw notFound(directory)
  if (!target.disk.lock(directory, target.process))
    throw new StorageFault('locked', `${directory} is in use by another process`)
  return {
    release: async () =>
      withLatency(target, 'name', () => {
        target.disk.unlock(directory, target.process)
      }),
  }
}

function openFile(
  target: { readonly disk: SimDisk; readonly process: SimProcess },
  path: string,
  options: OpenFileOptions,
): File {
  const { disk } = target
  disk.faults.throwIfDue('open', path)
  const entry = disk.find(path)
  if (options.mode === 'create') {
    if (entry !== undefined) throw new StorageFault('exists', `${path} exists`)
    const parent = parentOf(path)
    if (disk.find(parent)?.type !== 'directory') throw notFound(parent)
    if (!disk.hasSpace(0, path)) throw new StorageFault('no-space', `no space for ${path}`)
    const inode = disk.newInode()
    disk.change([parent], (names) => names.set(path, { type: 'file', inode }))
    return new SimFile(target, { path, inode, options })
  }
  if (entry === undefined) throw notFound(path)
  if (entry.type !== 'file') throw new StorageFault('denied', `${path} is a directory`)
  return new SimFile(target, { path, inode: entry.inode, options })
}

class SimFile implements File {
  readonly #target: { readonly disk: SimDisk; readonly process: SimProcess }
  readonly #path: string
  readonly #inode: SimInode
  readonly #options: OpenFileOptions
  #isClosed = false
  /** Fails all later syncs of this handle, as the real one does. */
  #syncFailure: StorageFault | undefined

  constructor(
    target: { readonly disk: SimDisk; readonly process: SimProcess },
    what: { readonly path: string; readonly inode: SimInode; readonly options: OpenFileOptions },
  ) {
    this.#target = target
    this.#path = what.path
    this.#inode = what.inode
    this.#options = what.options
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    this.#assertOpen()
    return withLatency({ ...this.#target, path: this.#path }, 'read', () => {
      this.#target.disk.faults.throwIfDue('read', this.#path)
      return this.#inode.read(position, length)
    })
  }

  readCached(ranges: readonly FileRange[]): Uint8Array | undefined {
    const { cachedFraction, random } = this.#target.disk
    if (this.#isClosed || this.#options.readsCached !== true || cachedFraction === 0)
      return undefined
    if (!random.chance(cachedFraction)) return undefined
    if (ranges.some(({ position, length }) => position + length > this.#inode.size))
      return undefined
    return concatBytes(ranges.map(({ position, length }) => this.#inode.read(position, length)))
  }

  submit({ position, slices }: FileWrite, listener: WriteListener): void {
    const { disk, process } = this.#target
    try {
      this.#assertWritable()
    } catch (cause) {
      process.after(0, () => {
        listener(cause)
      })
      return
    }
    const started = this.#startWrite(position, slices)
    const isDurable = this.#options.durable === true
    const inUse = slices.filter(({ length }) => length > 0)
    const latencyMs = disk.latencyMs(isDurable ? 'sync' : 'write', this.#path)
    disk.complete(process, this.#path, latencyMs, () => {
      // A real write reads its buffers until it completes.
      if (inUse.some(({ length }) => length === 0))
        assert(false, `a buffer was freed during a write to ${this.#path}`)
      if ('code' in started) {
        listener(
          new StorageFault(started.code, `injected ${started.code} on write of ${this.#path}`),
        )
        return
      }
      if (isDurable) this.#inode.markDurable([started.write], position + started.write.length)
      listener()
    })
  }

  async sync(): Promise<void> {
    this.#assertOpen()
    const code = this.#target.disk.faults.check('sync', this.#path)
    const { writes, size } = this.#inode.snapshot()
    await withLatency({ ...this.#target, path: this.#path }, 'sync', () => {
      if (this.#syncFailure !== undefined) throw this.#syncFailure
      if (code === undefined) {
        this.#inode.markDurable(writes, size)
        return
      }
      this.#inode.dropPending(writes)
      this.#syncFailure = new StorageFault(code, `injected ${code} on sync of ${this.#path}`)
      throw this.#syncFailure
    })
  }

  async size(): Promise<number> {
    this.#assertOpen()
    return withLatency(this.#target, 'name', () => this.#inode.size)
  }

  async allocate(length: number): Promise<void> {
    this.#assertWritable()
    const code = this.#target.disk.faults.check('write', this.#path)
    const hasSpace = this.#target.disk.hasSpace(Math.max(0, length - this.#inode.size), this.#path)
    if (code === undefined && hasSpace) this.#inode.grow(length)
    await withLatency(this.#target, 'write', () => {
      if (code !== undefined || !hasSpace)
        throw new StorageFault(code ?? 'no-space', `no space for ${length} bytes in ${this.#path}`)
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    return Promise.resolve()
  }

  /** Writes into the page cache. If the disk is full or failing, only part of the write may take effect. */
  #startWrite(
    position: number,
    slices: readonly Uint8Array[],
  ): { readonly write: PendingWrite } | { readonly code: DiskFault['code'] } {
    const { disk } = this.#target
    const length = slices.reduce((sum, slice) => sum + slice.length, 0)
    const injected = disk.faults.check(
      this.#options.durable === true ? 'sync' : 'write',
      this.#path,
    )
    const injectedWrite =
      this.#options.durable === true ? disk.faults.check('write', this.#path) : undefined
    const growth = Math.max(0, position + length - this.#inode.size)
    const code =
      injected ?? injectedWrite ?? (disk.hasSpace(growth, this.#path) ? undefined : 'no-space')
    if (code === undefined) return { write: this.#inode.write(position, slices) }
    // Write-back can fail with any error, and leaves the pages clean.
    if (code === 'io' || (injected !== undefined && this.#options.durable === true)) {
      const write = this.#inode.write(position, slices)
      if (disk.random.chance(0.5)) this.#inode.dropPending([write])
    } else if (growth < length && disk.random.chance(0.5)) {
      this.#inode.write(position, prefixOf(slices, length - growth))
    }
    return { code }
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new StorageFault('closed', `${this.#path} is closed`)
  }

  #assertWritable(): void {
    this.#assertOpen()
    if (this.#options.mode === 'read')
      throw new StorageFault('denied', `${this.#path} is read-only`)
  }
}

function prefixOf(slices: readonly Uint8Array[], length: number): Uint8Array[] {
  const part: Uint8Array[] = []
  let left = length
  for (const slice of slices) {
    if (left <= 0) break
    part.push(slice.subarray(0, Math.min(left, slice.length)))
    left -= slice.length
  }
  return part
}
