# What tests/amazon/tools/terraform.py applies. The provider comes from a directory, not from a registry.
terraform {
  required_providers {
    aws = { source = "localhost/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }

provider "aws" {
  skip_metadata_api_check = true
  endpoints {
    sqs = var.endpoint
    sns = var.endpoint
    sts = var.endpoint
    iam = var.endpoint
  }
  default_tags {
    tags = { project = "shop" }
  }
}

data "aws_caller_identity" "current" {}

locals {
  # Real set-up code often has an account written out.
  other_account = "123456789012"
}

resource "aws_sqs_queue" "dead" {
  name                      = "orders-dead"
  message_retention_seconds = 1209600
  redrive_allow_policy      = jsonencode({ redrivePermission = "allowAll" })
}

resource "aws_sqs_queue" "orders" {
  name                       = "orders"
  visibility_timeout_seconds = 60
  receive_wait_time_seconds  = 10
  sqs_managed_sse_enabled    = true
  redrive_policy             = jsonencode({ deadLetterTargetArn = aws_sqs_queue.dead.arn, maxReceiveCount = 4 })
  tags                       = { team = "checkout" }
}

resource "aws_sqs_queue" "audit" {
  name              = "audit"
  kms_master_key_id = "alias/aws/sqs"
  redrive_policy = jsonencode({
    deadLetterTargetArn = "arn:aws:sqs:us-east-1:${local.other_account}:${aws_sqs_queue.dead.name}"
    maxReceiveCount     = 2
  })
}

resource "aws_sqs_queue" "payments" {
  name                        = "payments.fifo"
  fifo_queue                  = true
  content_based_deduplication = true
  deduplication_scope         = "messageGroup"
  fifo_throughput_limit       = "perMessageGroupId"
}

data "aws_iam_policy_document" "from_topic" {
  statement {
    actions   = ["sqs:SendMessage"]
    resources = [aws_sqs_queue.dead.arn]
    principals {
      type        = "Service"
      identifiers = ["sns.amazonaws.com"]
    }
    condition {
      test     = "ArnEquals"
      variable = "aws:SourceArn"
      values   = [aws_sns_topic.events.arn]
    }
  }
}

resource "aws_sqs_queue_policy" "dead" {
  queue_url = aws_sqs_queue.dead.id
  policy    = data.aws_iam_policy_document.from_topic.json
}

resource "aws_sns_topic" "events" {
  name                             = "events"
  display_name                     = "Events"
  signature_version                = 2
  tracing_config                   = "Active"
  sqs_success_feedback_role_arn    = "arn:aws:iam::${local.other_account}:role/logs"
  sqs_success_feedback_sample_rate = 50
  delivery_policy = jsonencode({
    http = { defaultHealthyRetryPolicy = { minDelayTarget = 5, maxDelayTarget = 10, numRetries = 2 } }
  })
}

resource "aws_sns_topic_policy" "events" {
  arn = aws_sns_topic.events.arn
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = data.aws_caller_identity.current.arn }
      Action    = "SNS:Publish"
      Resource  = aws_sns_topic.events.arn
    }]
  })
}

resource "aws_sns_topic" "payments" {
  name                        = "payments.fifo"
  fifo_topic                  = true
  content_based_deduplication = true
  fifo_throughput_scope       = "MessageGroup"
}

resource "aws_sns_topic_subscription" "orders" {
  topic_arn            = aws_sns_topic.events.arn
  protocol             = "sqs"
  endpoint             = aws_sqs_queue.orders.arn
  raw_message_delivery = true
  filter_policy_scope  = "MessageBody"
  filter_policy        = jsonencode({ kind = ["order"] })
  redrive_policy       = jsonencode({ deadLetterTargetArn = aws_sqs_queue.dead.arn })
}

resource "aws_sns_topic_subscription" "audit" {
  topic_arn = "arn:aws:sns:us-east-1:${local.other_account}:${aws_sns_topic.events.name}"
  protocol  = "sqs"
  endpoint  = "arn:aws:sqs:us-east-1:${local.other_account}:${aws_sqs_queue.audit.name}"
}

resource "aws_sns_topic_subscription" "payments" {
  topic_arn = aws_sns_topic.payments.arn
  protocol  = "sqs"
  endpoint  = aws_sqs_queue.payments.arn
}

output "account" { value = data.aws_caller_identity.current.account_id }
