/**
 * Decodes PostgreSQL's streaming replication protocol, with version 1 of the `pgoutput` plug-in, and the text format of
 * `COPY`. Values stay in PostgreSQL's text form, so nothing is rounded.
 */
import { assert } from '../../../base/assert.ts'

/** A log sequence number: a byte position in the WAL. */
export type Lsn = bigint

/** Null is SQL's NULL. Undefined is a TOAST value that an update did not change, and that PostgreSQL does not send. */
export type Tuple = readonly (string | null | undefined)[]

export interface Relation {
  readonly type: 'relation'
  readonly relationId: number
  readonly hasFullIdentity: boolean
  readonly columns: readonly {
    readonly name: string
    readonly typeId: number
    readonly isIdentity: boolean
    readonly typeModifier: number
  }[]
}

/** Precedes a relation that has a column of a type that is not built in. For a domain it names the base type. */
export interface TypeName {
  readonly type: 'type'
  readonly typeId: number
  /** Empty for `pg_catalog`. */
  readonly schema: string
  readonly name: string
}

export interface Begin {
  readonly type: 'begin'
  readonly commitLsn: Lsn
  readonly timestampMs: number
  readonly timestampUs?: number
  readonly transactionId: number
}

export interface RowChange {
  readonly type: 'insert' | 'update' | 'delete'
  readonly relationId: number
  readonly lsn: Lsn
  /** Only the columns of the replica identity have values. An update that changes none of them may omit it. */
  readonly before: Tuple | undefined
  readonly after: Tuple | undefined
}

export type ReplicationMessage =
  | Relation
  | TypeName
  | Begin
  | RowChange
  | { readonly type: 'truncate'; readonly relationIds: readonly number[] }
  | { readonly type: 'commit' | 'keepalive'; readonly endLsn: Lsn }
  | { readonly type: 'ignored' }

/** 2000-01-01, from which PostgreSQL counts time. */
const epochMs = 946_684_800_000

export function parseLsn(text: string): Lsn {
  const [high = '', low = ''] = text.split('/')
  return (BigInt(`0x${high}`) << 32n) | BigInt(`0x${low}`)
}

export function formatLsn(lsn: Lsn): string {
  return `${(lsn >> 32n).toString(16)}/${(lsn & 0xffffffffn).toString(16)}`.toUpperCase()
}

/** The message that releases the WAL before `lsn`, and requests a keepalive. */
export function standbyStatus(lsn: Lsn, wallMs: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(34))
  view.setUint8(0, 'r'.charCodeAt(0))
  for (const at of [1, 9, 17]) view.setBigUint64(at, lsn)
  view.setBigInt64(25, BigInt(Math.round(wallMs - epochMs)) * 1000n)
  view.setUint8(33, 1)
  return new Uint8Array(view.buffer)
}

const copyEscapes: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

function unescapeCopy(cell: string): string | null {
  return cell === '\\N'
    ? null
    : cell.replaceAll(/\\(.)/g, (_, next: string) => copyEscapes[next] ?? next)
}

/** Reads consecutive `CopyData` payloads, each of which follows its 32-bit length. */
export class CopyDataReader {
  readonly #view: DataView
  readonly #textAt: (from: number, to: number) => string
  #at = 0
  #end = 0

  /** `textAt` decodes a range of `bytes` as UTF-8. */
  constructor(bytes: Uint8Array, textAt: (from: number, to: number) => string) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#textAt = textAt
  }

  /** Moves to the next payload. Returns false after the last. */
  next(): boolean {
    if (this.#end === this.#view.byteLength) return false
    this.#at = this.#end + 4
    this.#end = this.#at + this.#view.getUint32(this.#end)
    return true
  }

  /** Whether a later payload is a relation message. */
  hasRelation(): boolean {
    const view = this.#view
    // The length, and the header of `XLogData`, precede a message. A keepalive is shorter than that header.
    for (let at = this.#end; at < view.byteLength; at += 4 + view.getUint32(at))
      if (view.getUint32(at) > 25 && view.getUint8(at + 29) === 'R'.charCodeAt(0)) return true
    return false
  }

  /** The payload as a row of `COPY … TO STDOUT`. */
  row(): Tuple {
    const line = this.#textAt(this.#at, this.#end - 1)
    return line.includes('\\') ? line.split('\t').map(unescapeCopy) : line.split('\t')
  }

  /** The payload as a message of `START_REPLICATION`. */
  message(): ReplicationMessage {
    const isKeepalive = this.#tag() === 'k'
    const lsn = this.#uint64()
    if (isKeepalive) return { type: 'keepalive', endLsn: lsn }
    this.#skip(16) // the end of the WAL, and the server's clock
    const tag = this.#tag()
    switch (tag) {
      case 'B': {
        const commitLsn = this.#uint64()
        const timestampUs = Number(this.#uint64()) + epochMs * 1000
        const timestampMs = Math.floor(timestampUs / 1000)
        return { type: 'begin', commitLsn, timestampMs, timestampUs, transactionId: this.#uint32() }
      }
      case 'C':
        this.#skip(9) // flags, and the commit LSN
        return { type: 'commit', endLsn: this.#uint64() }
      case 'R':
        return this.#relation()
      case 'Y':
        return { type: 'type', typeId: this.#uint32(), schema: this.#name(), name: this.#name() }
      case 'I':
        return this.#change('insert', lsn)
      case 'U':
        return this.#change('update', lsn)
      case 'D':
        return this.#change('delete', lsn)
      case 'T': {
        const length = this.#uint32()
        this.#skip(1) // options
        return { type: 'truncate', relationIds: Array.from({ length }, () => this.#uint32()) }
      }
      case 'M': // a logical message, such as a heartbeat
        return { type: 'ignored' }
      default:
        assert(tag === 'O', `pgoutput message ${tag} names an origin`)
        return { type: 'ignored' }
    }
  }

  #relation(): Relation {
    const relationId = this.#uint32()
    this.#name() // schema
    this.#name() // table
    const hasFullIdentity = this.#tag() === 'f'
    const columns = Array.from({ length: this.#view.getUint16(this.#skip(2)) }, () => {
      const isIdentity = (this.#view.getUint8(this.#skip(1)) & 1) === 1
      const [name, typeId] = [this.#name(), this.#uint32()]
      return { isIdentity, name, typeId, typeModifier: this.#view.getInt32(this.#skip(4)) }
    })
    return { type: 'relation', relationId, hasFullIdentity, columns }
  }

  #change(type: RowChange['type'], lsn: Lsn): RowChange {
    const relationId = this.#uint32()
    let before: Tuple | undefined
    let after: Tuple | undefined
    while (this.#at < this.#end)
      if (this.#tag() === 'N') after = this.#tuple()
      else before = this.#tuple()
    assert(this.#at === this.#end, 'a change ends with its last tuple')
    return { type, relationId, lsn, before, after }
  }

  #tuple(): Tuple {
    const cells: Tuple[number][] = []
    for (let count = this.#view.getUint16(this.#skip(2)); count > 0; count--) {
      const tag = this.#tag()
      assert(tag !== 'b', 'values are in the text format')
      if (tag === 't') cells.push(this.#textAt(this.#skip(this.#uint32()), this.#at))
      else cells.push(tag === 'n' ? null : undefined)
    }
    return cells
  }

  #name(): string {
    const from = this.#at
    while (this.#view.getUint8(this.#at) !== 0) this.#at += 1
    return this.#textAt(from, this.#skip(1))
  }

  #tag(): string {
    return String.fromCharCode(this.#view.getUint8(this.#skip(1)))
  }

  #uint32(): number {
    return this.#view.getUint32(this.#skip(4))
  }

  #uint64(): bigint {
    return this.#view.getBigUint64(this.#skip(8))
  }

  /** Returns the position of the skipped bytes. */
  #skip(bytes: number): number {
    this.#at += bytes
    return this.#at - bytes
  }
}
