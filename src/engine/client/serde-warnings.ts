/**
 * Carries the warnings of a JSON serde to the log of the client that last started to write with it. A serde knows
 * neither its client nor whether it writes keys, so producers, schedules and Streams applications tell it.
 */
import { innermostSerde, type Serde } from '../../base/serde.ts'
import { type IgnoredArguments } from './ignored-arguments.ts'
import { bindingOf } from './schemas/schema-serde.ts'

const bySerde = new WeakMap<object, SerdeWarnings>()

/** The warnings of one serde. They never quote a value, which may be a secret. */
export class SerdeWarnings {
  #writer: Writer | undefined
  #keyWriter: Writer | undefined

  /** Makes these the warnings of `serde`, and returns it. */
  attachTo<T>(serde: Serde<T>): Serde<T> {
    bySerde.set(serde, this)
    return serde
  }

  sendTo(writer: Writer, side: 'key' | 'value'): void {
    this.#writer = writer
    if (side === 'key') this.#keyWriter = writer
  }

  readonly onOmitted = (getter: string): void => {
    this.#writer?.log.warnAmbiguous(
      `serde.json does not write ${getter} for ${this.#writer.name}, because it is a #private field. Give the class a toJSON method that returns the fields to write.`,
    )
  }

  /** The validator's output differs from its input, and the application has not chosen between them. */
  onChanged(): void {
    this.#keyWriter?.log.warnAmbiguous(
      `A validator changed a key of ${this.#keyWriter.name}. Releases up to 0.3.3 wrote such a key unchanged, so it had another partition and state store row. If they wrote your keys, use serde.json(validator, { writes: 'input' }). Otherwise use { writes: 'output' }.`,
    )
    this.#keyWriter = undefined
  }
}

interface Writer {
  /** A topic, or a Streams application. */
  readonly name: string
  readonly log: IgnoredArguments
}

export function reportSerdeWarnings(
  serdes: { readonly key: object; readonly value: object },
  writer: Writer,
): void {
  for (const side of ['key', 'value'] as const) {
    const serde = serdes[side]
    bySerde.get(bindingOf(serde)?.serde ?? innermostSerde(serde))?.sendTo(writer, side)
  }
}
