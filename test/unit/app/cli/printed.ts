/** Runs a printer of `sluice consume` on one record. */
import { type RecordPrinter } from '../../../../src/app/cli/records/rows/row-output.ts'
import { type PrintableRecord } from '../../../../src/app/operations/json-record.ts'
import { OutputBuffer } from '../../../../src/app/operations/output-buffer.ts'

/** The buffer starts too small for any record, so that every write has to grow it. */
export function printedBytes(print: RecordPrinter, record: PrintableRecord): Buffer {
  const output = new OutputBuffer(1)
  print(record, output)
  return output.written()
}
