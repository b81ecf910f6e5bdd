import { BadRequestException, PayloadTooLargeException } from '@nestjs/common';
import { ApiProperty, ApiPropertyOptional } from '@nestjs/swagger';
import { Type } from 'class-transformer';
import { ArrayMaxSize, IsArray, IsOptional, IsString, Matches, ValidateNested } from 'class-validator';
import type { AttachedFile } from '../mail/attachments.js';

/** An attachment in a request body. */
export class AttachmentDto {
  @ApiProperty({ example: 'hello.txt' })
  @Matches(/^[^\p{Cc}/\\]{1,200}$/u, { message: 'filename must be 1 to 200 characters without slashes' })
  filename!: string;

  @ApiProperty({ example: 'SGVsbG8=', format: 'byte', description: 'The file in base64' })
  @IsString()
  content!: string;

  @ApiPropertyOptional({ example: 'text/plain', description: 'Default: derived from the file extension' })
  @IsOptional()
  @Matches(/^[\w.+-]{1,100}\/[\w.+-]{1,100}$/, { message: 'contentType must be a media type such as application/pdf' })
  contentType?: string;
}

/** The base class of request bodies that accept attachments. */
export class WithAttachments {
  @ApiPropertyOptional({ type: [AttachmentDto], description: 'Up to 20 files, 10 MB in total by default' })
  @IsOptional()
  @IsArray()
  @ArrayMaxSize(20)
  @ValidateNested({ each: true })
  @Type(() => AttachmentDto)
  attachments?: AttachmentDto[];
}

/** Decodes the attachments. Throws 400 for invalid base64, and 413 if their total size exceeds `maxBytes`. */
export function decodeAttachments({ attachments = [] }: WithAttachments, maxBytes: number): AttachedFile[] {
  const files = attachments.map(({ filename, content, contentType = '' }, index) => {
    const bytes = Buffer.from(content, 'base64');
    // Node skips invalid base64 characters, which would corrupt the file silently.
    if (bytes.toString('base64') === content) return { name: filename, contentType, content: bytes };
    const hint = 'without line breaks or a "data:" prefix';
    throw new BadRequestException([`attachments.${index}.content must be the file in base64, ${hint}`]);
  });
  const bytes = files.reduce((sum, { content }) => sum + content.byteLength, 0);
  if (bytes > maxBytes) throw tooLarge(`the attachments total ${bytes} bytes`, maxBytes);
  return files;
}

/** Creates the 413 response for oversized attachments. */
export function tooLarge(problem: string, maxBytes: number): PayloadTooLargeException {
  const hint = 'send a link instead, or raise EMAIL_ATTACHMENT_BYTES_MAX';
  return new PayloadTooLargeException(`${problem}; attachments are limited to ${maxBytes} bytes: ${hint}`);
}
