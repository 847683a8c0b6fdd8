/** Reads Protobuf's scalars as the cells of a table. A number that is outside the range of its type is an error. */
import type { DescEnum } from '@bufbuild/protobuf'
import { present } from '../../../../base/assert.ts'
import { ByteReader, MalformedBytesError, textOf } from '../../../../base/bytes.ts'
import { InexactError } from '../../core/rows/record-reader.ts'
import { type Cell, type PrimitiveType } from '../../core/rows/cells.ts'
import { type StepBudget } from '../../../../base/step-budget.ts'

export interface Scalar {
  readonly type: PrimitiveType
  readonly wireType: number
  readonly zero: Cell
  readonly read: (input: ProtobufInput) => Cell
}

const [varint, fixed64, fixed32] = [0, 1, 5]
export const delimited = 2

const scratchBytes = new Uint8Array(8)
const scratch = new DataView(scratchBytes.buffer)

export class ProtobufInput {
  readonly budget: StepBudget
  readonly #reader: ByteReader
  /** The upper half of the last varint. */
  #high = 0

  constructor(bytes: Uint8Array, budget: StepBudget) {
    this.#reader = new ByteReader(bytes)
    this.budget = budget
  }

  get remaining(): number {
    return this.#reader.remaining
  }

  scalar(scalar: Scalar, wireType: number): Cell {
    checkWireType(wireType, scalar.wireType)
    return scalar.read(this)
  }

  message(wireType: number): Uint8Array {
    checkWireType(wireType, delimited)
    return this.bytes()
  }

  bytes(): Uint8Array {
    return this.#reader.bytes(this.uint32())
  }

  uint32(): number {
    const low = this.#varint()
    if (this.#high !== 0) throw new MalformedBytesError('an integer has more than 32 bits')
    return low
  }

  /** A negative number is normally extended to 64 bits, but some writers send only 32. */
  int32(): number {
    const value = this.#varint() | 0
    if (this.#high !== 0 && (this.#high !== 0xff_ff_ff_ff || value >= 0))
      throw new MalformedBytesError('an integer has more than 32 bits')
    return value
  }

  uint64(): bigint {
    const low = BigInt(this.#varint())
    return this.#high === 0 ? low : (BigInt(this.#high) << 32n) | low
  }

  /** The result is valid until the next call. */
  fixed(length: number): DataView {
    for (let at = 0; at < length; at++) scratchBytes[at] = this.#reader.uint8()
    return scratch
  }

  /** Returns the lower half. */
  #varint(): number {
    let [low, high] = [0, 0]
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.#reader.uint8()
      if (shift === 63 && byte > 1) break
      if (shift < 32) low |= (byte & 127) << shift
      if (shift === 28) high = (byte & 127) >>> 4
      if (shift > 32) high |= (byte & 127) << (shift - 32)
      if (byte > 127) continue
      this.#high = high >>> 0
      return low >>> 0
    }
    throw new MalformedBytesError('a varint has more than 64 bits')
  }
}

function checkWireType(found: number, expected: number): void {
  if (found !== expected)
    throw new InexactError(`has the wire type ${found} instead of ${expected}`)
}

const [int, long] = [{ kind: 'int' }, { kind: 'long' }] as const
const unsignedLong = { kind: 'decimal', precision: 20, scale: 0 } as const
const zigzag32 = (bits: number): number => (bits >>> 1) ^ -(bits & 1)
const zigzag64 = (bits: bigint): bigint => (bits >> 1n) ^ -(bits & 1n)

function scalar(type: PrimitiveType, wireType: number, zero: Cell, read: Scalar['read']): Scalar {
  return { type, wireType, zero, read }
}

const scalars: Readonly<Record<string, Scalar>> = {
  bool: scalar({ kind: 'boolean' }, varint, false, (input) => input.uint64() !== 0n),
  int32: scalar(int, varint, 0, (input) => input.int32()),
  sint32: scalar(int, varint, 0, (input) => zigzag32(input.uint32())),
  sfixed32: scalar(int, fixed32, 0, (input) => input.fixed(4).getInt32(0, true)),
  uint32: scalar(long, varint, 0, (input) => input.uint32()),
  fixed32: scalar(long, fixed32, 0, (input) => input.fixed(4).getUint32(0, true)),
  int64: scalar(long, varint, 0n, (input) => BigInt.asIntN(64, input.uint64())),
  sint64: scalar(long, varint, 0n, (input) => zigzag64(input.uint64())),
  sfixed64: scalar(long, fixed64, 0n, (input) => input.fixed(8).getBigInt64(0, true)),
  uint64: scalar(unsignedLong, varint, 0n, (input) => input.uint64()),
  fixed64: scalar(unsignedLong, fixed64, 0n, (input) => input.fixed(8).getBigUint64(0, true)),
  float: scalar({ kind: 'float' }, fixed32, 0, (input) => input.fixed(4).getFloat32(0, true)),
  double: scalar({ kind: 'double' }, fixed64, 0, (input) => input.fixed(8).getFloat64(0, true)),
  string: scalar({ kind: 'string' }, delimited, '', (input) => textOf(input.bytes())),
  bytes: scalar({ kind: 'binary' }, delimited, new Uint8Array(0), (input) => input.bytes()),
}

export function scalarOf(name = ''): Scalar {
  return present(scalars[name], `the scalar type ${name}`)
}

/** A number that the enum does not declare is stored as its digits, with which no name can start. */
export function enumScalar({ value, values }: DescEnum): Scalar {
  return scalar({ kind: 'string' }, varint, values[0]?.name ?? '0', (input) => {
    const number = input.int32()
    return value[number]?.name ?? String(number)
  })
}
