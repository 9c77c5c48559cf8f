# What an application can create with only --key, --write-secrets and --write-parameters.

variable "word" {
  default = "first"
}

data "aws_kms_key" "orders" {
  key_id = "alias/orders"
}

resource "aws_secretsmanager_secret" "token" {
  name        = "ci/token"
  description = var.word
  kms_key_id  = data.aws_kms_key.orders.arn
}

resource "aws_secretsmanager_secret_version" "token" {
  secret_id     = aws_secretsmanager_secret.token.id
  secret_string = var.word
}

resource "aws_ssm_parameter" "token" {
  name   = "/ci/token"
  type   = "SecureString"
  key_id = data.aws_kms_key.orders.arn
  value  = var.word
}
