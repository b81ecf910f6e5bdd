import {
  BadRequestException,
  PayloadTooLargeException,
  UnsupportedMediaTypeException,
  ValidationPipe,
} from '@nestjs/common';
import type { FastifyRequest } from 'fastify';
import { UploadNewsletter } from './newsletters.dto.js';

const LIMITS = { fileSize: 100_000_000, files: 1, fields: 10 };
const validation = new ValidationPipe({ transform: true, whitelist: true, forbidNonWhitelisted: true });

/** Receives the whole form, with the list as a temporary file, so that an interrupted upload sends nothing. */
export async function receiveList(request: FastifyRequest): Promise<{ form: UploadNewsletter; path: string }> {
  if (!request.isMultipart()) throw new UnsupportedMediaTypeException('send multipart/form-data, as curl -F does');
  const { files } = await request.saveRequestFiles({ limits: LIMITS }).catch(throwUploadError);
  const [file] = files;
  if (file?.fieldname !== 'list') throw new BadRequestException('list must be a file, as in curl -F list=@readers.csv');
  const values = Object.values(file.fields)
    .flat()
    .filter((part) => part?.type === 'field')
    .filter(({ value }) => value !== '')
    .map(({ fieldname, value }) => [fieldname, String(value)]);
  const form = (await validation.transform(Object.fromEntries(values), {
    type: 'body',
    metatype: UploadNewsletter,
  })) as UploadNewsletter;
  return { form, path: file.filepath };
}

function throwUploadError(error: NodeJS.ErrnoException): never {
  if (error.syscall !== undefined) throw error;
  if (error.code === 'FST_REQ_FILE_TOO_LARGE')
    throw new PayloadTooLargeException(
      `the list exceeds ${LIMITS.fileSize} bytes; upload it in parts with the same id`,
    );
  throw new BadRequestException(`expected a form with one file: ${error.message}`);
}
