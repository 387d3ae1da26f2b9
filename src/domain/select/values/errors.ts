/**
 * SelectError reports why a statement of S3 Select is refused or has failed. Its codes are AWS's;
 * s3/wire/select-errors.ts has their messages.
 */
import { OperatingError } from "#base/core/errors.ts";

export type SelectErrorCode =
  // the request
  | "ExpressionTooLong"
  | "InvalidColumnIndex"
  | "InvalidScanRange"
  | "InvalidTextEncoding"
  | "UnsupportedScanRangeInput"
  // the expression
  | "LexerInvalidChar"
  | "LexerInvalidLiteral"
  | "LexerInvalidIONLiteral"
  | "ParseAsteriskIsNotAloneInSelectList"
  | "ParseCastArity"
  | "ParseCannotMixSqbAndWildcardInSelectList"
  | "ParseEmptySelect"
  | "ParseExpectedDatePart"
  | "ParseExpectedExpression"
  | "ParseExpectedIdentForAlias"
  | "ParseExpectedKeyword"
  | "ParseExpectedLeftParenAfterCast"
  | "ParseExpectedLeftParenBuiltinFunctionCall"
  | "ParseExpectedMember"
  | "ParseExpectedNumber"
  | "ParseExpectedRightParenBuiltinFunctionCall"
  | "ParseExpectedTokenType"
  | "ParseExpectedTypeName"
  | "ParseExpectedWhenClause"
  | "ParseInvalidContextForWildcardInSelectList"
  | "ParseInvalidPathComponent"
  | "ParseInvalidTypeParam"
  | "ParseNonUnaryAgregateFunctionCall"
  | "ParseSelectMissingFrom"
  | "ParseUnexpectedToken"
  | "ParseUnsupportedCallWithStar"
  | "ParseUnsupportedSelect"
  | "EvaluatorNegativeLimit"
  | "InvalidDataSource"
  | "InvalidKeyPath"
  | "UnsupportedFunction"
  | "UnsupportedSqlOperation"
  | "UnsupportedSqlStructure"
  | "UnsupportedSyntax"
  | "EvaluatorInvalidArguments"
  | "LikeInvalidInputs"
  | "EvaluatorLikePatternInvalidEscapeSequence"
  | "EvaluatorInvalidTimestampFormatPatternSymbol"
  | "EvaluatorUnterminatedTimestampFormatPatternToken"
  // the data
  | "AmbiguousFieldName"
  | "CastFailed"
  | "CSVEscapingRecordDelimiter"
  | "CSVParsingError"
  | "IncorrectSqlFunctionArgumentType"
  | "IntegerOverflow"
  | "InvalidCompressionFormat"
  | "InvalidDataType"
  | "JSONParsingError"
  | "MissingHeaders"
  | "OverMaxParquetBlockSize"
  | "OverMaxRecordSize"
  | "ParquetParsingError"
  | "ParquetUnsupportedCompressionCodec"
  | "TruncatedInput"
  | "UnsupportedParquetType"
  | "ValueParseFailure";

export class SelectError extends OperatingError<SelectErrorCode> {}

export function recordTooLong(): SelectError {
  return new SelectError("OverMaxRecordSize", "The length of a record in the input is greater than 1 MiB.");
}

export function tooManyValues(): SelectError {
  return new SelectError("OverMaxRecordSize", "A record in the input has too many fields or values.");
}

export function resultTooLong(): SelectError {
  return new SelectError("OverMaxRecordSize", "The length of a record in the result is greater than 1 MiB.");
}
