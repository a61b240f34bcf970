// cmd/commands.h: one function a command. Most are defined in the file with the first word of the
// command as its name.
#pragma once

#include <memory>

#include "cli/cli.h"

namespace cmq::cmd {

using MadeCommand = std::unique_ptr<Command>;

MadeCommand make_serve();
MadeCommand make_stop();
MadeCommand make_init();
MadeCommand make_certificate_reissue();
MadeCommand make_apply();
MadeCommand make_clock_advance();
MadeCommand make_clock_freeze();
MadeCommand make_clock_resume();
MadeCommand make_chaos();
MadeCommand make_with();
MadeCommand make_queue_create();
MadeCommand make_queue_list();
MadeCommand make_queue_show();
MadeCommand make_queue_set();
MadeCommand make_queue_delete();
MadeCommand make_queue_purge();
MadeCommand make_queue_peek();
MadeCommand make_queue_redrive();
MadeCommand make_queue_drain();
MadeCommand make_queue_copy();
MadeCommand make_tail();
MadeCommand make_top();
MadeCommand make_console();
MadeCommand make_events();
MadeCommand make_doctor();
MadeCommand make_topic_create();
MadeCommand make_topic_list();
MadeCommand make_topic_show();
MadeCommand make_topic_set();
MadeCommand make_topic_delete();
MadeCommand make_topic_match();
MadeCommand make_publish();
MadeCommand make_subscribe();
MadeCommand make_subscription_list();
MadeCommand make_subscription_show();
MadeCommand make_subscription_test();
MadeCommand make_subscription_set();
MadeCommand make_subscription_delete();
MadeCommand make_send();
MadeCommand make_export();
MadeCommand make_import();
MadeCommand make_receive();
MadeCommand make_delete_messages();
MadeCommand make_release();
MadeCommand make_extend();
MadeCommand make_cancel();
MadeCommand make_transaction_list();
MadeCommand make_transaction_commit();
MadeCommand make_transaction_rollback();
MadeCommand make_schedule_add();
MadeCommand make_schedule_list();
MadeCommand make_schedule_remove();
MadeCommand make_expect();
MadeCommand make_trace();
MadeCommand make_rewind();
MadeCommand make_context_add();
MadeCommand make_context_use();
MadeCommand make_context_list();
MadeCommand make_context_show();
MadeCommand make_context_check();
MadeCommand make_context_remove();
MadeCommand make_config_explain();
MadeCommand make_namespace_create();
MadeCommand make_namespace_list();
MadeCommand make_namespace_show();
MadeCommand make_namespace_set();
MadeCommand make_namespace_delete();
MadeCommand make_key_create();
MadeCommand make_key_list();
MadeCommand make_key_show();
MadeCommand make_key_set();
MadeCommand make_key_rotate();
MadeCommand make_key_disable();
MadeCommand make_key_enable();
MadeCommand make_key_delete();
MadeCommand make_key_import();
MadeCommand make_audit();
MadeCommand make_audit_retention();
MadeCommand make_cluster_status();
MadeCommand make_cluster_token();
MadeCommand make_cluster_join();
MadeCommand make_cluster_remove();
MadeCommand make_cluster_transfer();
MadeCommand make_cluster_drain();
MadeCommand make_cluster_set();
MadeCommand make_cluster_add_shard();
MadeCommand make_cluster_split();
MadeCommand make_cluster_outboxes();
MadeCommand make_cluster_replace();
MadeCommand make_cluster_rotate();
MadeCommand make_key_owner();
MadeCommand make_backup();
MadeCommand make_restore();
MadeCommand make_verify();
MadeCommand make_repair();
MadeCommand make_bench();
MadeCommand make_health();
MadeCommand make_version();
MadeCommand make_help();
MadeCommand make_help_exit_codes();
MadeCommand make_help_output();
MadeCommand make_docs_man();
MadeCommand make_docs_completions();

}  // namespace cmq::cmd
