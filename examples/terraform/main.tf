provider "aws" {}

resource "aws_kms_key" "invoices" {
  enable_key_rotation = true
}

resource "aws_kms_alias" "invoices" {
  name          = "alias/invoices"
  target_key_id = aws_kms_key.invoices.key_id
}
