#include <utility>
#include <vector>

#include "common/executor.h"
#include "common/lease/leases.h"
#include "common/log_chain.h"
#include "common/rpc/peer.h"
#include "common/str_cat.h"
#include "master/base/events.h"
#include "master/calls/lease_check.h"
#include "master/jobs/catalogue.h"
#include "master/jobs/trash.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/sessions/open_inodes.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "proto/trash.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

class TrashService final : public v1::Trash::CallbackService {
 public:
  TrashService(const LeaderContext& leader_context, Trash& trash, InodeLeases& watches)
      : context_(leader_context),
        trash_(trash),
        watches_(watches),
        events_(*leader_context.events),
        lists_(MakeThreadExecutor("trash-lists")) {}

  Reactor* SetTrash(Context* context, const v1::SetTrashRequest* request,
                    v1::SetTrashResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      trash_.Set(*request,
                 [this, host = CallerOf(*context), keep_ms = request->keep_seconds() * 1000,
                  reply = std::move(reply)](auto set) mutable {
                   const auto spec = FindSetting("trash-keep");
                   if (set.ok() && spec.ok()) events_.Emit(SettingChanged(**spec, keep_ms, host));
                   std::move(reply)(std::move(set));
                 });
    });
  }
  Reactor* ListTrash(Context* context, const v1::ListTrashRequest* request,
                     v1::ListTrashResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      lists_->Post([this, request, reply = std::move(reply)]() mutable {
        absl::StatusOr<v1::ListTrashResponse> page = trash_.List(*request);
        if (page.ok()) NameOpeners(*page->mutable_files());
        std::move(reply)(CheckLeaderLease(context_, std::move(page)));
      });
    });
  }
  Reactor* RestoreTrash(Context* context, const v1::RestoreTrashRequest* request,
                        v1::RestoreTrashResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      trash_.Restore(*request, [this, reply = std::move(reply)](
                                   absl::StatusOr<v1::RestoredFile> restored) mutable {
        if (!restored.ok()) return std::move(reply)(restored.status());
        std::vector<InodeId> changed;
        for (uint64_t inode : restored->changed()) changed.emplace_back(inode);
        v1::RestoreTrashResponse answer;
        answer.set_inode(restored->inode());
        answer.set_path(restored->path());
        *answer.mutable_notes() = restored->notes();
        watches_.Change(changed, 0, [reply = std::move(reply), answer]() mutable {
          std::move(reply)(std::move(answer));
        });
      });
    });
  }
  Reactor* PurgeTrash(Context* context, const v1::PurgeTrashRequest* request,
                      v1::PurgeTrashResponse* response) override {
    return AnswerOperator(context, *request, response, [&](auto reply) {
      trash_.Purge(*request, [this, host = CallerOf(*context),
                              reply = std::move(reply)](auto purged) mutable {
        if (purged.ok() && purged->files() > 0)
          events_.Emit({"trash-purged", ClusterEvent::Level::kInfo,
                        StrCat(purged->files(), " files were purged from the trash by ", host)});
        if (purged.ok()) NameOpeners(*purged->mutable_left());
        std::move(reply)(std::move(purged));
      });
    });
  }

 private:
  static constexpr int kMaxNamedOpeners = 5;

  void NameOpeners(google::protobuf::RepeatedPtrField<v1::TrashedFile>& files) const {
    const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    for (v1::TrashedFile& file : files) {
      if (file.until_ns() != 0) continue;
      const absl::StatusOr<v1::InodeRecord> record = GetInode(*tables, InodeId(file.inode()));
      if (!record.ok()) continue;  // closed meanwhile
      const v1::Attributes& attributes = record->attributes();
      const auto openers = context_.open_inodes.Openers(
          InodeId(file.inode()), attributes.rotated() ? InodeId() : LogIdOf(attributes));
      file.set_openers(static_cast<uint32_t>(openers.size()));
      for (const auto& [client, appends] : openers) {
        if (file.open_by_size() == kMaxNamedOpeners) break;
        const auto session =
            GetRecord<v1::SessionRecord>(*tables, Table::kSessions, layout::IdKey(client));
        if (session.ok() && *session) file.add_open_by((*session)->description());
      }
    }
  }

  const LeaderContext context_;
  Trash& trash_;
  InodeLeases& watches_;
  ClusterEvents& events_;
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> lists_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeTrashService(const LeaderContext& leader_context, Trash& trash,
                                                InodeLeases& watches) {
  return std::make_unique<TrashService>(leader_context, trash, watches);
}

}  // namespace appendfs
