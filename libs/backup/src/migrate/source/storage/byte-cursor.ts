/** Reads little-endian values from a buffer in order. Throws if the buffer ends too early. */
export class ByteCursor {
  private offset = 0;

  constructor(private readonly buffer: Buffer) {}

  get remaining(): number {
    return this.buffer.length - this.offset;
  }

  u8(): number {
    return this.buffer.readUInt8(this.skip(1));
  }

  u16(): number {
    return this.buffer.readUInt16LE(this.skip(2));
  }

  u32(): number {
    return this.buffer.readUInt32LE(this.skip(4));
  }

  i32(): number {
    return this.buffer.readInt32LE(this.skip(4));
  }

  f64(): number {
    return this.buffer.readDoubleLE(this.skip(8));
  }

  /** Reads an unsigned integer that has seven bits in each byte, lowest bits first. */
  varint(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  }

  bytes(length: number): Buffer {
    const start = this.skip(length);
    return this.buffer.subarray(start, start + length);
  }

  /** Reads a length and that many bytes of UTF-8. */
  string(): string {
    return this.bytes(this.varint()).toString();
  }

  /** Reads the text up to a delimiter, and skips the delimiter. */
  until(delimiter: ' ' | '\n'): string {
    const text = this.bytes(this.buffer.subarray(this.offset).indexOf(delimiter)).toString();
    this.skip(1);
    return text;
  }

  /** Advances by `length` bytes and returns the previous offset. */
  skip(length: number): number {
    if (length < 0 || length > this.remaining) {
      throw new Error(`the data ends inside the value at byte ${this.offset}`);
    }
    this.offset += length;
    return this.offset - length;
  }
}
